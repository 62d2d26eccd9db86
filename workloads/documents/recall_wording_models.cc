// The checks of recall_models.h that need no store.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/memory/periods.h"
#include "docs-memory/memory/statement.h"
#include "docs-memory/memory/unread_fields.h"
#include "workloads/documents/recall_models.h"

namespace lockstep::docs {
namespace {

using absl::CivilDay;

int64_t StartMs(CivilDay day) { return (day - CivilDay(1970)) * memory::kDayMs; }

std::string FormatDay(const std::string& format, CivilDay day) {
  return absl::FormatTime(format, absl::FromUnixMillis(StartMs(day)), absl::UTCTimeZone());
}

// A day belongs to the period if `unit` formats it as it does `day`. No unit: it is no date.
struct DateWording final {
  std::string format;
  CivilDay day;
  std::string unit = "%F";
};

std::vector<DateWording> DateWordings(CivilDay today, CivilDay day, int count) {
  const auto months_ago = [&](int months) { return CivilDay(absl::CivilMonth(today) - months); };
  const std::string number = std::to_string(count);
  return {{"on %e %B %Y", day},
          {"the %eth of %b, %Y", day},
          {"%B %e, %Y", day},
          {"%F", day},
          {"%FT10:00", day},
          {"%B of %Y", day, "%Y%m"},
          {"%Y-%m", day, "%Y%m"},
          {"in %Y", day, "%Y"},
          {"in %B", day, "%m"},
          {"%e %B", day, "%m%d"},
          {"last %B", months_ago(count + 5), "%Y%m"},
          {"yesterday", today - 1},
          {"the day before yesterday", today - 2},
          {"tomorrow", today + 1},
          {"the day after tomorrow", today + 2},
          {"what happened today", today},
          {"who was here this week", today, "%G%V"},
          {"last night", today - 1},
          {"a week ago", today - 7, "%G%V"},
          {"next month", months_ago(-1), "%Y%m"},
          {"three years ago", months_ago(36), "%Y"},
          {number + " days ago", today - count},
          {number + " months ago", months_ago(count), "%Y%m"},
          {"last %A", today - count},
          {"who came on %A", today - count},
          {"who will come on %A", today + count},
          {"next %A", today + count},
          {"what do I do on %A", day, ""},
          {"who wrote %A", day, ""},
          {"what should I cook today", day, ""},
          {"the next day", day, ""},
          {"the last week of school", day, ""},
          {"ask %B for %Y", day, ""},
          {"30 February %Y", day, ""},
          {"some days ago", day, ""}};
}

// Of wordings with one property, different values exclude each other. 0: all values may hold.
struct ClaimWording final {
  int property;
  const char* positive;
  const char* negative;
};
constexpr ClaimWording kClaimWordings[] = {
    {0, "$who likes $place", "$who doesn't like $place"},
    {0, "$who visits $place", "$who stopped visiting $place"},
    {0, "$who fixed issue $number", "$who never fixed issue $number"},
    {0, "The $who fix works for $place", "The $who fix does not work for $place"},
    {1, "$who lives in $place", "$who no longer lives in $place"},
    {1, "$who has just moved to $place", "$who has not moved to $place"},
    {2, "No, $who works at $place", "$who does not work at $place"},
    {3, "$who's address is $place", "$who's address isn't $place"},
    {4, "$who's favourite town is $place", "$who's favourite town is not $place"},
    {5, "$who was born in $place", "$who was not born in $place"},
    {6, "$who was born in 199$number", "$who was not born in 199$number"},
    {7, "$who has $number cats", "$who does not have $number cats"},
    {8, "$who starts at 10:3$number", "$who never starts at 10:3$number"}};

struct DrawnClaim final {
  DrawnClaim(base::SequentialRandom& random, size_t first_wording)
      : wording(&kClaimWordings[(first_wording + random.Below(3) / 2) % std::size(kClaimWordings)]),
        is_ann(random.Below(8) != 0),
        value(random.Below(2)),
        is_negative(random.Below(4) == 0),
        ending(random.Below(20)) {}

  bool is_asserted() const { return ending > 1; }
  std::string Text() const {
    const char* const doubt = ending == 0 ? "?" : ", perhaps";
    return absl::StrReplaceAll(is_negative ? wording->negative : wording->positive,
                               {{"$who", is_ann ? "Ann" : "Bob"},
                                {"$place", value == 0 ? "Oslo" : "Bern"},
                                {"$number", value == 0 ? "2" : "5"}}) +
           (is_asserted() ? "." : doubt);
  }
  bool Contradicts(const DrawnClaim& other) const {
    if (!is_asserted() || !other.is_asserted() || is_ann != other.is_ann) return false;
    if (is_negative != other.is_negative) return wording == other.wording && value == other.value;
    return !is_negative && wording->property != 0 && wording->property == other.wording->property &&
           value != other.value;
  }

  const ClaimWording* wording;
  bool is_ann;
  uint64_t value;
  bool is_negative;
  uint64_t ending;
};

}  // namespace

absl::Status CheckNamedDate(base::SequentialRandom& random) {
  const CivilDay today = CivilDay(2020) + static_cast<int>(random.Below(3000));
  const CivilDay past = today - static_cast<int>(random.Below(2500));
  const auto wordings = DateWordings(today, past, 1 + static_cast<int>(random.Below(7)));
  const auto& [format, day, unit] = wordings[random.Below(wordings.size())];
  const std::string question = FormatDay(format, day);
  const memory::NamedPeriods found = memory::FindPeriods(question, StartMs(today) + 1000);
  std::vector<CivilDay> probes{day};
  for (const auto& [begin_ms, end_ms] : found.periods) {
    for (const int64_t ms : {begin_ms - 1, begin_ms, end_ms - 1, end_ms})
      probes.push_back(CivilDay(1970) + ms / memory::kDayMs);
  }
  for (const CivilDay probe : probes) {
    const bool belongs = !unit.empty() && FormatDay(unit, probe) == FormatDay(unit, day);
    if (belongs != (found.Closeness(StartMs(probe)) == memory::kOne))
      return absl::InternalError(absl::StrCat("on ", FormatDay("%F", today), ", '", question,
                                              belongs ? "' lacks " : "' includes ",
                                              FormatDay("%F", probe)));
  }
  return absl::OkStatus();
}

absl::Status CheckContradiction(base::SequentialRandom& random) {
  const size_t wording = random.Below(std::size(kClaimWordings));
  const DrawnClaim a(random, wording);
  const DrawnClaim b(random, wording);
  const auto relation = memory::Statement(a.Text()).Compare(memory::Statement(b.Text()));
  if ((relation && relation->type == memory::kContradicts) == a.Contradicts(b))
    return absl::OkStatus();
  return absl::InternalError(absl::StrCat(
      "a contradiction is ", a.Contradicts(b) ? "missed: " : "made up: ", a.Text(), " ", b.Text()));
}

absl::Status CheckImportWarnings(base::SequentialRandom& random) {
  const Value dates[] = {"soon", 2021, "2021-03-14", 1'600'000'000, 0, Value::Date(5), Value()};
  constexpr size_t kMisreadDates = 2;
  DocumentBuilder fields;
  std::string expected;
  for (const char* const name : {"at", "validUntil"}) {
    const size_t date = random.Below(std::size(dates) + 1);
    if (date < std::size(dates)) fields.Add(name, dates[date]);
    if (date < kMisreadDates) expected += name;
  }
  const uint64_t user = random.Below(3);
  if (user != 0) fields.Add("user", user == 1 ? Value(7) : Value("7"));
  if (user == 1) expected += "user";
  const bool has_user_id = random.Below(2) == 0;
  if (has_user_id) fields.Add("user_id", "7");
  if (has_user_id && user == 0) expected += "user_id";
  const bool has_text = random.Below(8) != 0;
  if (has_text) fields.Add("text", "tea");
  const Document document = fields.Build();
  std::string named;
  for (const std::string& warning : memory::DescribeUnreadFields(document))
    named += warning.substr(0, warning.find(' '));
  if (named == (has_text ? expected : "")) return absl::OkStatus();
  return absl::InternalError("an import warns of '" + named + "' in " + ToJson(document));
}

}  // namespace lockstep::docs
