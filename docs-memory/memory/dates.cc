#include "docs-memory/memory/dates.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/memory/calendar.h"

namespace lockstep::docs::memory {
namespace {

// A smaller Unix time is in seconds. As milliseconds, it would be before March 1973.
constexpr int64_t kUnixSecondsMax = 100'000'000'000;
// A larger one is in microseconds, and so after June 1979. As milliseconds it would be after the
// year 9999, which often stands for "never".
constexpr int64_t kUnixMsMax = 300'000'000'000'000;
// The first and the last year stand for "always" and "never". A zone could move them out of the
// range of a caller's date type.
constexpr int64_t kYear2Ms = -62'104'060'800'000;
constexpr int64_t kYear9999Ms = 253'370'764'800'000;
// From reading the clock for `at` to the write.
constexpr int64_t kWriteDelayMsMax = 10'000;

// A number such as 20260310. As a Unix time, it would be in August or September 1970.
std::optional<int64_t> DaySpelledBy(ValueRef value) {
  const int64_t number = IsNumber(value.type) ? Truncated(value).value_or(0) : 0;
  if (number < 1900'01'01 || number > 2199'12'31) return std::nullopt;
  const auto day = ParseDate(std::to_string(number).insert(6, "-").insert(4, "-") + "T00:00Z");
  return day.ok() ? std::optional(day->ms) : std::nullopt;
}

int64_t UnixTimeMs(int64_t time) {
  const auto is_below = [&](int64_t max) { return time > -max && time < max; };
  if (is_below(kUnixSecondsMax)) return time * 1000;
  if (is_below(kUnixMsMax)) return time;
  return is_below(kUnixMsMax * 1000) ? time / 1000 : time / 1'000'000;
}

// An import from CSV has a day such as 20260310, or a Unix time, as text. Other lengths are rather
// a year, or a day with a time, than a Unix time of our era.
std::optional<Value> NumberSpelledBy(ValueRef value) {
  if (!value.is(Type::kString)) return std::nullopt;
  const std::string_view text = value.string();
  if (text.find_first_not_of("0123456789.") != text.npos || text.find('.') != text.rfind('.'))
    return std::nullopt;
  const std::string whole(text.substr(0, text.find('.')));
  int64_t number = 0;
  if (!absl::SimpleAtoi(whole, &number)) return std::nullopt;
  constexpr size_t kUnixTimeDigits[] = {9, 10, 13, 16, 19};
  if (std::ranges::count(kUnixTimeDigits, whole.size()) == 0 && !DaySpelledBy(Value(number)))
    return std::nullopt;
  return Value(number);
}

std::optional<int64_t> DateMsOf(ValueRef value) {
  if (const auto number = NumberSpelledBy(value)) return DateMsOf(*number);
  if (value.is(Type::kDate)) return value.int64();
  if (const auto day_ms = DaySpelledBy(value)) return day_ms;
  if (IsNumber(value.type)) {
    const auto time = Truncated(value);
    if (!time) return std::nullopt;
    return UnixTimeMs(*time);
  }
  if (!value.is(Type::kString)) return std::nullopt;
  // Taking UTC for a missing offset is wrong by hours at most; the time of the import by years.
  const auto date = TextDate::Parse(value.string());
  return date ? std::optional(date->ms) : std::nullopt;
}

bool IsAlwaysOrNever(int64_t ms) { return ms < kYear2Ms || ms >= kYear9999Ms; }

}  // namespace

std::optional<TextDate> TextDate::Parse(std::string_view text) {
  constexpr size_t kTimeAt = std::string_view("2001-01-01T").size();
  constexpr std::pair<Form, const char*> kMissingParts[] = {
      {Form::kInstant, ""}, {Form::kLocalTime, "Z"}, {Form::kDay, "T00:00Z"}};
  for (const auto& [form, missing] : kMissingParts) {
    const auto date = ParseDate(std::string(text) + missing);
    if (!date.ok()) continue;
    return TextDate{date->ms, form,
                    form != Form::kDay && !text.substr(kTimeAt).starts_with("00:00")};
  }
  return std::nullopt;
}

int64_t TextDate::InstantIn(const TimeZone* zone) const {
  if (zone == nullptr || IsAlwaysOrNever(ms)) return ms;
  return Calendar{*zone}.InstantOf(ms, form != Form::kInstant);
}

std::optional<int64_t> DateField(const Memory& memory, std::string_view field) {
  const auto ms = DateMsOf(memory.stored.document.Find(field).value_or(ValueRef()));
  return ms ? std::optional(ClampDate(*ms)) : std::nullopt;
}

bool IsLocalDate(const Memory& memory, const DateNames& names) {
  const ValueRef value = memory.stored.document.Find(names.date).value_or(ValueRef());
  if (IsNumber(value.type)) return DaySpelledBy(value).has_value();
  if (const auto number = NumberSpelledBy(value)) return DaySpelledBy(*number).has_value();
  const auto ms = DateField(memory, names.date);
  if (!ms || IsAlwaysOrNever(*ms)) return false;
  const auto text = value.is(Type::kString) ? TextDate::Parse(value.string()) : std::nullopt;
  if (text && text->form != TextDate::Form::kInstant) return true;
  return DateField(memory, names.local) == ms ||
         (*ms % kDayMs == 0 && DateField(memory, names.timed) != ms &&
          DateField(memory, kClockAt) != ms && !(text && text->names_time_of_day));
}

std::optional<int64_t> DateInZone(const Memory& memory, const DateNames& names) {
  const auto ms = DateField(memory, names.date);
  if (!ms || memory.zone == nullptr) return ms;
  return Calendar{*memory.zone}.InstantOf(*ms, IsLocalDate(memory, names));
}

std::optional<int64_t> InstantField(const Memory& memory, std::string_view field) {
  if (field != kValidUntil) return DateInZone(memory, kBeginNames);
  const auto end_ms = DateInZone(memory, kEndNames);
  if (!end_ms || memory.zone == nullptr) return end_ms;
  const auto begin_ms = DateInZone(memory, kBeginNames);
  if (!begin_ms || *begin_ms < *end_ms) return end_ms;
  // Only one of the two dates has moved. The fact keeps its length, or it would never hold.
  const int64_t length_ms = *DateField(memory, kValidUntil) - *DateField(memory, "at");
  return length_ms > 0 ? *begin_ms + length_ms : *end_ms;
}

std::optional<int64_t> EventDate(const Memory& memory) {
  const auto at_ms = DateField(memory, "at");
  if (!at_ms || !memory.String("key").empty() || DateField(memory, kClockAt) == at_ms)
    return std::nullopt;
  if (DateField(memory, "timedAt") == at_ms) return memory.at_ms();
  // Releases up to 0.5 set `clockAt` only with a key.
  const int64_t written_ms = TimeOfChange(memory.stored.meta.rev, memory.stored.meta.updated_ms);
  if (std::abs(written_ms - *at_ms) <= kWriteDelayMsMax) return std::nullopt;
  return memory.at_ms();
}

}  // namespace lockstep::docs::memory
