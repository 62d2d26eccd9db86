#include "docs-memory/memory/periods.h"

#include <algorithm>
#include <optional>
#include <span>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/time/civil_time.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {
namespace {

using absl::CivilDay;
using absl::CivilMonth;
using absl::CivilYear;

constexpr int kDatesMax = 4;
constexpr int kYearsBack = 10;
constexpr int64_t kLeadMs = 2 * kDayMs;
constexpr int64_t kTrailMs = 10 * kDayMs;
constexpr CivilDay kEpochDay(1970, 1, 1);

constexpr std::string_view kMonthNames[] = {"january",   "february", "march",    "april",
                                            "may",       "june",     "july",     "august",
                                            "september", "october",  "november", "december"};
constexpr std::string_view kWeekdayNames[] = {"monday", "tuesday",  "wednesday", "thursday",
                                              "friday", "saturday", "sunday"};
constexpr std::string_view kCountNames[] = {"one", "two",   "three", "four", "five",
                                            "six", "seven", "eight", "nine", "ten"};
// "May", "June" and "2048" are dates by themselves only after these.
constexpr std::string_view kDateLeaders =
    "|autumn|during|early|fall|in|last|late|mid|of|since|spring|summer|winter|";

// From 1; 0 if the word is not among the names.
int NumberOfName(std::span<const std::string_view> names, std::string_view word) {
  const auto found = std::ranges::find(names, word);
  return found == names.end() ? 0 : static_cast<int>(found - names.begin()) + 1;
}

// These four return 0 for any other word.
int NumberBetween(std::string_view word, int min, int max) {
  int number = 0;
  return absl::SimpleAtoi(std::string(word), &number) && number >= min && number <= max ? number
                                                                                        : 0;
}
int YearNamed(std::string_view word) { return NumberBetween(word, 1900, 2199); }
int DayNamed(std::string_view word) {
  if (word.size() > 2 && IsListed("|st|nd|rd|th|", word.substr(word.size() - 2)))
    word.remove_suffix(2);
  return NumberBetween(word, 1, 31);
}
int MonthNamed(std::string_view word) {
  for (const std::string_view name : kMonthNames) {
    if ((word.size() == 3 || word == "sept") && name.starts_with(word)) word = name;
  }
  return NumberOfName(kMonthNames, word);
}

class PeriodReader final {
 public:
  PeriodReader(std::string_view question, int64_t now_ms)
      : today_(kEpochDay + std::clamp<int64_t>(now_ms / kDayMs, 0, 3'000'000)) {
    words_ = absl::StrSplit(absl::AsciiStrToLower(std::string(question)),
                            absl::ByAnyChar(" \t\r\n,.;:?!()\"'-/"), absl::SkipEmpty());
  }

  NamedPeriods Read() {
    for (int dates = 0; at_ < std::ssize(words_) && dates < kDatesMax; ++at_) {
      if (ReadMonth() || ReadYear() || ReadRelative()) ++dates;
    }
    if (found_.periods.empty()) ReadWeekday();
    return found_;
  }

 private:
  std::string_view Word(int offset) const {
    const int64_t at = at_ + offset;
    if (at < 0 || at >= std::ssize(words_)) return {};
    return words_[static_cast<size_t>(at)];
  }

  template <typename Unit>
  void Add(Unit first, int count = 1) {
    found_.periods.push_back(
        {(CivilDay(first) - kEpochDay) * kDayMs, (CivilDay(first + count) - kEpochDay) * kDayMs});
  }

  void AddDate(int64_t year, int month, int day) {
    if (month == 0) {
      Add(CivilYear(year));
    } else if (day == 0) {
      Add(CivilMonth(year, month));
    } else if (CivilDay(year, month, day).day() == day) {
      Add(CivilDay(year, month, day));
    }
  }

  void TakeWords(int first, int last) {
    for (int offset = first; offset <= last; ++offset) found_.words.emplace_back(Word(offset));
    at_ += last;
  }

  // "3 May 2023", "the 3rd of May", "May 3, 2023", "in May".
  bool ReadMonth() {
    const int month = MonthNamed(Word(0));
    if (month == 0) return false;
    const int day_at = DayNamed(Word(1)) != 0 ? 1 : Word(-1) == "of" ? -2 : -1;
    const int day = DayNamed(Word(day_at));
    const int year_at = day_at == 1 || Word(1) == "of" ? 2 : 1;
    const int year = YearNamed(Word(year_at));
    if (day == 0 && year == 0 && !IsListed(kDateLeaders, Word(-1))) return false;
    if (year != 0) {
      AddDate(year, month, day);
    } else if (Word(-1) == "last") {
      AddDate(today_.year() - (month < today_.month() ? 0 : 1), month, day);
    } else {
      for (int back = 0; back < kYearsBack; ++back) AddDate(today_.year() - back, month, day);
    }
    TakeWords(day == 0 ? 0 : std::min(day_at, 0), year != 0 ? year_at : std::max(day_at, 0));
    return true;
  }

  // "2023-05-03", "2023-05", "in 2023".
  bool ReadYear() {
    const int year = YearNamed(Word(0));
    const int month = Word(1).size() == 2 ? NumberBetween(Word(1), 1, 12) : 0;
    if (year == 0 || (month == 0 && !IsListed(kDateLeaders, Word(-1)))) return false;
    const int day = month == 0 ? 0 : DayNamed(Word(2).substr(0, Word(2).find('t')));
    AddDate(year, month, day);
    TakeWords(0, day != 0 ? 2 : month != 0 ? 1 : 0);
    return true;
  }

  // "yesterday", "last week", "last Friday", "three months ago", "next year".
  bool ReadRelative() {
    if (Word(0) == "yesterday")
      return AddUnitsAgo("day", Word(-2) == "day" && Word(-1) == "before" ? 2 : 1);
    if (Word(0) == "tomorrow")
      return AddUnitsAgo("day", Word(-2) == "day" && Word(-1) == "after" ? -2 : -1);
    // "The next day" follows some event, not today.
    if (Word(0) == "next" && Word(-1) != "the") return AddUnitsAgo(Word(1), -1);
    if (Word(0) == "ago") {
      const int count = Word(-2) == "a"
                            ? 1
                            : NumberOfName(kCountNames, Word(-2)) + NumberBetween(Word(-2), 1, 999);
      return count != 0 && AddUnitsAgo(Word(-1), count);
    }
    // "What should I cook today?" does not ask for today's memories.
    is_past_ = is_past_ || IsListed("|did|happened|said|was|were|", Word(0));
    if (is_past_ && Word(0) == "today") return AddUnitsAgo("day", 0);
    if (is_past_ && Word(0) == "this") return AddUnitsAgo(Word(1), 0);
    // "The last week of May" is not relative to today.
    if (Word(0) != "last" || IsListed("|before|of|", Word(2))) return false;
    const int weekday = NumberOfName(kWeekdayNames, Word(1));
    if (weekday == 0) return AddUnitsAgo(Word(1), 1);
    Add(absl::PrevWeekday(today_, static_cast<absl::Weekday>(weekday - 1)));
    return true;
  }

  // "On Wednesday" is the nearest one in the direction of the tense. In the present tense it may be
  // a habit.
  void ReadWeekday() {
    const auto has = [&](std::string_view list) {
      return std::ranges::any_of(words_, [&](const auto& word) { return IsListed(list, word); });
    };
    const bool is_past = is_past_ || !has("|am|are|can|do|does|is|ll|next|s|shall|should|will|");
    if (!is_past && !has("|going|ll|next|planned|scheduled|will|")) return;
    for (at_ = 0; at_ < std::ssize(words_) && found_.periods.empty(); ++at_) {
      const int number = NumberOfName(kWeekdayNames, Word(0));
      if (number == 0 || !IsListed(is_past ? "|on|this|" : "|next|on|this|", Word(-1))) continue;
      const auto weekday = static_cast<absl::Weekday>(number - 1);
      Add(is_past ? absl::PrevWeekday(today_, weekday) : absl::NextWeekday(today_, weekday));
      TakeWords(0, 0);
    }
  }

  bool AddUnitsAgo(std::string_view unit, int64_t count) {
    if (unit.ends_with('s')) unit.remove_suffix(1);
    if (IsListed("|afternoon|day|evening|morning|night|", unit)) {
      Add(today_ - count);
    } else if (unit == "week") {
      Add(absl::PrevWeekday(today_ + 1, absl::Weekday::monday) - 7 * count, 7);
    } else if (unit == "month") {
      Add(CivilMonth(today_) - count);
    } else if (unit == "year") {
      Add(CivilYear(today_) - count);
    } else {
      return false;
    }
    return true;
  }

  const CivilDay today_;
  std::vector<std::string> words_;
  int64_t at_ = 0;
  bool is_past_ = false;
  NamedPeriods found_;
};

}  // namespace

Fraction NamedPeriods::Closeness(int64_t at_ms) const {
  // The step at the edges keeps recency from lifting a later memory above one within the period.
  constexpr Fraction kAtEdge = Percent(80);
  Fraction best = 0;
  for (const auto& [begin_ms, end_ms] : periods) {
    if (at_ms <= begin_ms - kLeadMs || at_ms >= end_ms + kTrailMs) continue;
    if (at_ms >= begin_ms && at_ms < end_ms) return kOne;
    best = std::max(best, at_ms < begin_ms ? kAtEdge - kAtEdge * (begin_ms - at_ms) / kLeadMs
                                           : kAtEdge - kAtEdge * (at_ms - end_ms) / kTrailMs);
  }
  return best;
}

NamedPeriods FindPeriods(std::string_view question, int64_t now_ms) {
  return PeriodReader(question, now_ms).Read();
}

}  // namespace lockstep::docs::memory
