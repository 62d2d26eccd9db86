#include "docs-memory/memory/asked_time.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/memory/periods.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {
namespace {

constexpr std::string_view kPastWords = "|did|had|used|was|were|";
constexpr std::string_view kFutureWords =
    "|future|gonna|ll|next|plan|planned|planning|plans|scheduled|tomorrow|upcoming|will|";
constexpr std::string_view kPresentWords = "|currently|now|nowadays|";
constexpr std::string_view kBoundaryWords = "|after|before|between|from|since|till|until|";
// "The 3rd of May 2023".
constexpr size_t kWordsOfDateMax = 5;

class AskedTimeReader final {
 public:
  AskedTimeReader(std::string_view question, Cutoff present, const Calendar& calendar)
      : question_(question), present_(present), calendar_(calendar) {
    words_ = absl::StrSplit(absl::AsciiStrToLower(std::string(question)),
                            absl::ByAnyChar(" \t\r\n,.;:?!()\"'"), absl::SkipEmpty());
    is_past_ = Has(kPastWords);
    is_future_ = !is_past_ && (Has(kFutureWords) || HasPair("going", "to"));
  }

  AskedTime Read() const {
    // "Where does Ann live now, after her move in 2022?"
    if (Has(kPresentWords) && !is_past_) return AskedTime::At(present_);
    for (size_t at = 0; at < words_.size(); ++at) {
      if (const auto asked = ReadBoundary(at)) return *asked;
    }
    if (const auto period = Choose(question_)) return During(*period, AskedTime::Source::kDate);
    // "When is the next audit?" and "When is my appointment?" ask for what is planned.
    if (is_future_ || (!is_past_ && Word(0) == "when")) return {present_, {kEndOfTimeMs}};
    return AskedTime::At(present_);
  }
  bool is_past() const { return is_past_; }
  bool WantsEarliest() const { return is_past_ && Has("|earliest|first|"); }

 private:
  std::string_view Word(size_t at) const {
    return at < words_.size() ? words_[at] : std::string_view();
  }
  bool Has(std::string_view list) const {
    return std::ranges::any_of(words_,
                               [&](const std::string& word) { return IsListed(list, word); });
  }
  bool HasPair(std::string_view first, std::string_view second) const {
    return std::ranges::adjacent_find(words_, [&](const std::string& a, const std::string& b) {
             return a == first && b == second;
           }) != words_.end();
  }

  // The span of all dates in the text. A date without a year is the nearest one in the direction of
  // the question's tense, and is ignored in the present tense.
  std::optional<Period> Choose(std::string_view text) const {
    const NamedPeriods named = calendar_.PeriodsIn(text, present_.ms);
    if (named.periods.empty()) return std::nullopt;
    const bool has_year = std::ranges::any_of(named.words, [](const std::string& word) {
      return word.size() == 4 && word.find_first_not_of("0123456789") == std::string::npos;
    });
    if (has_year || named.words.empty() || named.periods.size() == 1) {
      return Period{std::ranges::min(named.periods, {}, &Period::begin_ms).begin_ms,
                    std::ranges::max(named.periods, {}, &Period::end_ms).end_ms};
    }
    std::optional<Period> nearest;
    for (const Period& period : calendar_.PeriodsIn(text, present_.ms + 366 * kDayMs).periods) {
      if (is_past_ ? period.begin_ms > present_.ms : !is_future_ || period.end_ms <= present_.ms)
        continue;
      if (!nearest || (period.begin_ms > nearest->begin_ms) == is_past_) nearest = period;
    }
    return nearest;
  }

  // The date that starts at this word.
  std::optional<Period> DateAt(size_t at) const {
    if (Word(at) == "the") ++at;
    std::vector<std::string> phrase{"in"};  // which makes a date of a bare year or month
    for (size_t i = at; i < std::min(at + kWordsOfDateMax, words_.size()); ++i) {
      if (IsListed("|and|in|till|to|until|", words_[i])) break;
      phrase.push_back(words_[i]);
    }
    const std::string text = absl::StrJoin(phrase, " ");
    const std::vector<std::string> spelled = calendar_.PeriodsIn(text, present_.ms).words;
    const bool starts_here = IsListed("|last|next|tomorrow|yesterday|", Word(at)) ||
                             (!spelled.empty() && Word(at).starts_with(spelled[0]));
    return starts_here ? Choose(text) : std::nullopt;
  }

  std::optional<AskedTime> ReadBoundary(size_t at) const {
    using enum AskedTime::Source;
    const std::string_view word = Word(at);
    const auto date = IsListed(kBoundaryWords, word) ? DateAt(at + 1) : std::nullopt;
    if (!date) return std::nullopt;
    if (IsListed("|before|till|until|", word))
      return AskedTime::At({date->begin_ms - 1}, kBoundary);
    if (word == "after") {
      const bool has_passed = date->end_ms <= present_.ms && !is_future_;
      return During({date->end_ms, has_passed ? present_.ms + 1 : kEndOfTimeMs}, kBoundary);
    }
    for (size_t next = at + 2; next <= at + 1 + kWordsOfDateMax; ++next) {
      const auto end =
          IsListed("|and|till|to|until|", Word(next)) ? DateAt(next + 1) : std::nullopt;
      if (end && end->end_ms > date->begin_ms) return During({date->begin_ms, end->end_ms}, kDate);
    }
    if (word != "since") return During(*date, kDate);
    return During({date->begin_ms, std::max(date->end_ms, present_.ms + 1)}, kBoundary);
  }

  // What is only planned for the rest of this year does not answer "Where did Ann live this year?"
  AskedTime During(Period period, AskedTime::Source source) const {
    const bool is_running = period.begin_ms <= present_.ms && present_.ms < period.end_ms;
    if (is_running && is_future_) return {present_, {period.end_ms - 1, present_.slack_ms}, source};
    if (is_running) return {{period.begin_ms}, present_, source};
    const int64_t slack_ms = period.begin_ms > present_.ms ? present_.slack_ms : 0;
    return {{period.begin_ms, slack_ms}, {period.end_ms - 1, slack_ms}, source};
  }

  const std::string_view question_;
  const Cutoff present_;
  const Calendar calendar_;
  std::vector<std::string> words_;
  bool is_past_ = false;
  bool is_future_ = false;
};

}  // namespace

AskedTime ReadAskedTime(std::string_view question, Cutoff present, const Calendar& calendar) {
  const AskedTimeReader reader(question, present, calendar);
  AskedTime asked = reader.Read();
  asked.is_past_tense = reader.is_past();
  asked.wants_earliest = reader.WantsEarliest();
  asked.present = present;
  if (calendar.has_local_dates()) return asked;
  for (Cutoff* const cutoff : {&asked.first, &asked.last}) {
    const int64_t day = calendar.DayOf(cutoff->ms + 1);
    if (*cutoff != present && day != calendar.DayOf(cutoff->ms) && day * kDayMs <= cutoff->ms)
      cutoff->next_day_ms = day * kDayMs;
  }
  return asked;
}

}  // namespace lockstep::docs::memory
