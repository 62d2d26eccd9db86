// Expression operators on dates.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/civil_time.h"
#include "absl/time/time.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/query/expression_node.h"
#include "docs-memory/query/time_zone.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr int64_t kDayMs = 86'400'000;
// About 270,000 years, the range of JavaScript's dates. Nothing below overflows within it.
constexpr int64_t kDateMsMax = 100'000'000 * kDayMs;
constexpr std::string_view kIsoFormat = "%Y-%m-%dT%H:%M:%S.%LZ";

int64_t FloorDivide(int64_t a, int64_t b) { return a / b - (a % b < 0 ? 1 : 0); }

// An instant on the clock of a time zone.
struct LocalTime final {
  int64_t ms = 0;  // since 1970-01-01 on that clock
  int64_t offset_ms = 0;
  TimeZone zone = {};

  absl::CivilSecond civil() const { return absl::CivilSecond() + FloorDivide(ms, 1000); }
  Value ToDate() const { return Value::Date(zone.ToUtc(ms)); }
  // If the clocks repeat this time, keeps the offset that it had before it was moved.
  Value ToNearDate() const {
    return zone.OffsetAt(ms - offset_ms) == offset_ms ? Value::Date(ms - offset_ms) : ToDate();
  }
};

int64_t StartMs(absl::CivilDay day) { return (day - absl::CivilDay()) * kDayMs; }

absl::StatusOr<TimeZone> TimeZoneOf(const OperatorCall& call, size_t i) {
  if (!call.Has(i)) return TimeZone();
  if (const auto zone = TimeZone::Find(call[i].string())) return *zone;
  return call.Needs("a name such as Europe/Berlin or an offset such as +02:00 as 'timezone'",
                    call[i]);
}

absl::StatusOr<LocalTime> LocalTimeOf(const OperatorCall& call, size_t date, size_t zone) {
  const auto ms = InstantOf(call[date]);
  if (!ms) return call.Needs("a date; $toDate converts strings and numbers", call[date]);
  if (*ms < -kDateMsMax || *ms > kDateMsMax)
    return call.Needs("a date within 270,000 years", call[date]);
  ASSIGN_OR_RETURN(const TimeZone rules, TimeZoneOf(call, zone));
  const int64_t offset = rules.OffsetAt(*ms);
  return LocalTime{*ms + offset, offset, rules};
}

struct DatePart final {
  int64_t number = 0;
  size_t digits = 0;  // when it is printed
};

// `letter` is a format specifier of $dateToString.
std::optional<DatePart> DatePartOf(const LocalTime& time, char letter) {
  const absl::CivilSecond civil = time.civil();
  const int since_monday = static_cast<int>(absl::GetWeekday(civil));
  const int since_sunday = (since_monday + 1) % 7;
  // An ISO week belongs to the year of its Thursday.
  const absl::CivilDay thursday = absl::CivilDay(civil) + (3 - since_monday);
  switch (letter) {
    case 'Y':
      return DatePart{civil.year(), 4};
    case 'm':
      return DatePart{civil.month(), 2};
    case 'd':
      return DatePart{civil.day(), 2};
    case 'H':
      return DatePart{civil.hour(), 2};
    case 'M':
      return DatePart{civil.minute(), 2};
    case 'S':
      return DatePart{civil.second(), 2};
    case 'L':
      return DatePart{time.ms - FloorDivide(time.ms, 1000) * 1000, 3};
    case 'j':
      return DatePart{absl::GetYearDay(civil), 3};
    case 'w':
      return DatePart{since_sunday + 1, 1};
    case 'u':
      return DatePart{since_monday + 1, 1};
    case 'U':
      return DatePart{(absl::GetYearDay(civil) + 6 - since_sunday) / 7, 2};
    case 'V':
      return DatePart{(absl::GetYearDay(thursday) + 6) / 7, 2};
    case 'G':
      return DatePart{thursday.year(), 4};
    default:
      return std::nullopt;
  }
}

// The specifiers that are not padded numbers. Empty for all others.
std::string DateWordOf(const LocalTime& time, char letter) {
  static constexpr const char* kMonths[] = {"January",   "February", "March",    "April",
                                            "May",       "June",     "July",     "August",
                                            "September", "October",  "November", "December"};
  if (letter == 'B') return kMonths[time.civil().month() - 1];
  if (letter == 'b') return {kMonths[time.civil().month() - 1], 3};
  const int64_t minutes = time.offset_ms / 60'000;
  if (letter == 'Z') return std::to_string(minutes);
  if (letter != 'z') return "";
  return absl::StrCat(minutes < 0 ? "-" : "+",
                      absl::Dec(std::abs(minutes / 60 * 100 + minutes % 60), absl::kZeroPad4));
}

// nullopt: an unknown specifier, or a negative year.
std::optional<std::string> FormatDate(const LocalTime& time, std::string_view format) {
  std::string text;
  for (size_t i = 0; i < format.size(); ++i) {
    const bool is_specifier = format[i] == '%';
    if (is_specifier && ++i == format.size()) return std::nullopt;
    if (!is_specifier || format[i] == '%') {
      text += format[i];
      continue;
    }
    if (const std::string word = DateWordOf(time, format[i]); !word.empty()) {
      text += word;
      continue;
    }
    const auto part = DatePartOf(time, format[i]);
    if (!part || part->number < 0) return std::nullopt;
    const std::string digits = std::to_string(part->number);
    text.append(part->digits - std::min(part->digits, digits.size()), '0').append(digits);
  }
  return text;
}

Evaluated ExtractDatePart(const OperatorCall& call, char letter) {
  ASSIGN_OR_RETURN(const LocalTime time, LocalTimeOf(call, 0, 1));
  return NarrowestInteger(DatePartOf(time, letter)->number);
}

template <char kLetter>
constexpr ExpressionOperator DatePartOperator(std::string_view name) {
  const auto apply = [](OperatorCall& call) { return ExtractDatePart(call, kLetter); };
  return {name, apply, ExpressionOperator::Mode::kStrict, 1, 2, "*s", "date timezone"};
}

Evaluated ApplyDateToString(OperatorCall& call) {
  if (call[0].is_null()) return call.Has(3) ? call.operand(3) : Value();
  ASSIGN_OR_RETURN(const LocalTime time, LocalTimeOf(call, 0, 2));
  std::string_view format = kIsoFormat;
  const bool is_regional = call.Has(2) && call[2].string().find('/') != std::string_view::npos;
  if (time.offset_ms != 0 || is_regional) format.remove_suffix(1);
  if (call.Has(1)) format = call[1].string();
  RETURN_IF_ERROR(call.work().Charge(format.size()));
  if (const auto text = FormatDate(time, format)) return Value(*text);
  return call.Needs(
      "a year from 0 on, and only %Y %m %d %H %M %S %L %j %w %u %U %V %G %b %B %z %Z %%",
      Value(format));
}

struct TimeUnit final {
  std::string_view name;
  int64_t ms;                         // at most, if the unit consists of months
  int64_t months;                     // 0: the unit has a fixed length
  absl::CivilDay origin{2000, 1, 1};  // where MongoDB starts to count units

  // The number of the unit that contains the time.
  int64_t IndexOf(const LocalTime& time) const {
    if (months == 0) return FloorDivide(time.ms - StartMs(origin), ms);
    return FloorDivide(absl::CivilMonth(time.civil()) - absl::CivilMonth(origin), months);
  }
  int64_t StartOf(int64_t index) const {
    return months == 0 ? StartMs(origin) + index * ms
                       : StartMs(absl::CivilMonth(origin) + index * months);
  }
};

absl::StatusOr<TimeUnit> TimeUnitOf(const OperatorCall& call, size_t name, size_t start_of_week) {
  static constexpr TimeUnit kUnits[] = {{"millisecond", 1, 0},       {"second", 1000, 0},
                                        {"minute", 60'000, 0},       {"hour", 3'600'000, 0},
                                        {"day", kDayMs, 0},          {"month", 31 * kDayMs, 1},
                                        {"quarter", 92 * kDayMs, 3}, {"year", 366 * kDayMs, 12}};
  for (const TimeUnit& unit : kUnits) {
    if (unit.name == call[name].string()) return unit;
  }
  if (call[name].string() != "week")
    return call.Needs("year, quarter, month, week, day, hour, minute, second or millisecond",
                      call[name]);
  const std::string first = absl::AsciiStrToLower(
      std::string(call.Has(start_of_week) ? call[start_of_week].string() : "sunday"));
  TimeUnit week{"week", 7 * kDayMs, 0};
  for (const std::string_view day :
       {"saturday", "sunday", "monday", "tuesday", "wednesday", "thursday", "friday"}) {
    if (first == day || first == day.substr(0, 3)) return week;
    ++week.origin;
  }
  return call.Needs("the name of a day as 'startOfWeek'", call[start_of_week]);
}

Evaluated ApplyDateTrunc(OperatorCall& call) {
  ASSIGN_OR_RETURN(LocalTime time, LocalTimeOf(call, 0, 3));
  ASSIGN_OR_RETURN(const TimeUnit unit, TimeUnitOf(call, 1, 4));
  const int64_t bin = call.Has(2) ? call.Integer(2) : 1;
  if (bin < 1 || bin > kDateMsMax / unit.ms)
    return call.Needs("a positive 'binSize' within 270,000 years", call[2]);
  if (unit.ms < kDayMs) {
    // These bins have a fixed length, whatever the clocks do.
    const int64_t origin = time.zone.ToUtc(StartMs(unit.origin));
    const int64_t length = bin * unit.ms;
    return Value::Date(origin + FloorDivide(time.ms - time.offset_ms - origin, length) * length);
  }
  time.ms = unit.StartOf(FloorDivide(unit.IndexOf(time), bin) * bin);
  return time.ToDate();
}

// Counts the boundaries of units between the two dates.
Evaluated ApplyDateDiff(OperatorCall& call) {
  ASSIGN_OR_RETURN(const LocalTime start, LocalTimeOf(call, 0, 3));
  ASSIGN_OR_RETURN(LocalTime end, LocalTimeOf(call, 1, 3));
  ASSIGN_OR_RETURN(const TimeUnit unit, TimeUnitOf(call, 2, 4));
  if (unit.ms < kDayMs) end.ms += start.offset_ms - end.offset_ms;
  return Value(unit.IndexOf(end) - unit.IndexOf(start));
}

Evaluated ApplyDateAdd(OperatorCall& call) {
  ASSIGN_OR_RETURN(LocalTime time, LocalTimeOf(call, 0, 3));
  ASSIGN_OR_RETURN(const TimeUnit unit, TimeUnitOf(call, 1, call.size()));
  int64_t amount = call.Integer(2);
  if (amount > kDateMsMax / unit.ms || amount < -kDateMsMax / unit.ms)
    return call.Needs("an 'amount' within 270,000 years", call[2]);
  if (call.name() == "$dateSubtract") amount = -amount;
  if (unit.ms < kDayMs) return Value::Date(time.ms - time.offset_ms + amount * unit.ms);
  if (unit.months == 0) {
    time.ms += amount * unit.ms;
    return time.ToNearDate();
  }
  const absl::CivilDay day(time.civil());
  const absl::CivilMonth month = absl::CivilMonth(day) + amount * unit.months;
  const absl::CivilDay last_day = absl::CivilDay(month + 1) - 1;
  time.ms += (std::min(absl::CivilDay(month) + (day.day() - 1), last_day) - day) * kDayMs;
  return time.ToNearDate();
}

Evaluated ApplyDateToParts(OperatorCall& call) {
  static constexpr std::pair<const char*, char> kParts[] = {
      {"year", 'Y'},   {"month", 'm'},  {"day", 'd'},        {"hour", 'H'},
      {"minute", 'M'}, {"second", 'S'}, {"millisecond", 'L'}};
  ASSIGN_OR_RETURN(const LocalTime time, LocalTimeOf(call, 0, 1));
  DocumentBuilder parts;
  for (const auto& [name, letter] : kParts)
    parts.Add(name, NarrowestInteger(DatePartOf(time, letter)->number));
  return Value(parts.Build());
}

// A part beyond its range carries over: month 13 is January of the next year.
Evaluated ApplyDateFromParts(OperatorCall& call) {
  int64_t parts[] = {0, 1, 1, 0, 0, 0, 0};
  for (size_t i = 0; i < std::size(parts); ++i) {
    if (!call.Has(i)) continue;
    parts[i] = call.Integer(i);
    const int64_t most = i < 5 ? INT16_MAX : kDateMsMax / 1000;
    if (parts[i] < -most || parts[i] > most)
      return call.Needs(absl::StrCat("a part from ", -most, " to ", most), call[i]);
  }
  if (parts[0] < 1 || parts[0] > 9999) return call.Needs("a year from 1 to 9999", call[0]);
  ASSIGN_OR_RETURN(const TimeZone zone, TimeZoneOf(call, 7));
  const absl::CivilSecond civil(parts[0], parts[1], parts[2], parts[3], parts[4], parts[5]);
  return Value::Date(zone.ToUtc((civil - absl::CivilSecond()) * 1000 + parts[6]));
}

// Translates a format for absl::ParseTime, which reads some other specifiers unlike MongoDB.
std::optional<std::string> ParseTimeFormat(const std::string& format) {
  const std::string checked = absl::StrReplaceAll(format, {{"%S.%L", "%S"}});
  for (size_t i = checked.find('%'); i != std::string::npos; i = checked.find('%', i + 2)) {
    if (std::string_view("YmdHMSbBz%").find(checked[i + 1]) == std::string_view::npos)
      return std::nullopt;
  }
  return absl::StrReplaceAll(format,
                             {{"%%", "%%"}, {"%S.%L", "%E*S"}, {"%Y", "%E4Y"}, {"%z", "%Ez"}});
}

// Without a format the text is ISO 8601. An offset in the text wins over the zone.
std::optional<int64_t> ReadDateText(const std::string& text,
                                    const std::optional<std::string>& format,
                                    const TimeZone& zone) {
  if (format) {
    absl::Time time;
    if (!absl::ParseTime(*format, text, &time, nullptr)) return std::nullopt;
    const int64_t ms = absl::ToUnixMillis(time);
    if (ms < -kDateMsMax || ms > kDateMsMax) return std::nullopt;
    return format->find("%Ez") == std::string::npos ? zone.ToUtc(ms) : ms;
  }
  if (const auto date = ParseDate(text); date.ok()) return date->ms;
  for (const char* suffix : {"Z", "T00:00Z"}) {
    if (const auto date = ParseDate(text + suffix); date.ok()) return zone.ToUtc(date->ms);
  }
  return std::nullopt;
}

Evaluated ApplyDateFromString(OperatorCall& call) {
  enum { kText, kFormat, kZone, kOnError, kOnNull };
  ASSIGN_OR_RETURN(const TimeZone zone, TimeZoneOf(call, kZone));
  std::optional<std::string> format;
  if (call.Has(kFormat)) {
    format = ParseTimeFormat(std::string(call[kFormat].string()));
    if (!format) return call.Needs("only %Y %m %d %H %M %S %S.%L %b %B %z %%", call[kFormat]);
  }
  if (call[kText].is_null()) return call.Has(kOnNull) ? call.operand(kOnNull) : Value();
  if (call[kText].is(Type::kString)) {
    if (const auto ms = ReadDateText(std::string(call[kText].string()), format, zone))
      return Value::Date(*ms);
  }
  if (call.Has(kOnError)) return call.operand(kOnError);
  return call.Needs("a date in ISO 8601 or in the given 'format'; 'onError' gives a default",
                    call[kText]);
}

}  // namespace

std::optional<int64_t> InstantOf(ValueRef value) {
  if (value.is(Type::kDate)) return value.int64();
  if (value.is(Type::kTimestamp)) return static_cast<int64_t>(value.timestamp() >> 32) * 1000;
  if (!value.is(Type::kObjectId)) return std::nullopt;
  int64_t seconds = 0;
  for (const char byte : value.bytes.substr(0, 4))
    seconds = seconds << 8 | static_cast<uint8_t>(byte);
  return seconds * 1000;
}

std::optional<std::string> IsoDateText(int64_t ms) { return FormatDate({ms, 0}, kIsoFormat); }

std::span<const ExpressionOperator> DateOperators() {
  using enum ExpressionOperator::Mode;
  static constexpr ExpressionOperator kTable[] = {
      DatePartOperator<'Y'>("$year"),
      DatePartOperator<'m'>("$month"),
      DatePartOperator<'d'>("$dayOfMonth"),
      DatePartOperator<'H'>("$hour"),
      DatePartOperator<'M'>("$minute"),
      DatePartOperator<'S'>("$second"),
      DatePartOperator<'L'>("$millisecond"),
      DatePartOperator<'j'>("$dayOfYear"),
      DatePartOperator<'w'>("$dayOfWeek"),
      DatePartOperator<'U'>("$week"),
      DatePartOperator<'u'>("$isoDayOfWeek"),
      DatePartOperator<'V'>("$isoWeek"),
      DatePartOperator<'G'>("$isoWeekYear"),
      {"$dateToString", ApplyDateToString, kEager, 1, 4, "*ss*", "date format timezone onNull"},
      {"$dateFromString", ApplyDateFromString, kEager, 1, 5, "*ss*",
       "dateString format timezone onError onNull"},
      {"$dateToParts", ApplyDateToParts, kStrict, 1, 2, "*s", "date timezone"},
      {"$dateFromParts", ApplyDateFromParts, kStrict, 1, 8, "iiiiiiis",
       "year month day hour minute second millisecond timezone"},
      {"$dateTrunc", ApplyDateTrunc, kStrict, 2, 5, "*sis",
       "date unit binSize timezone startOfWeek"},
      {"$dateDiff", ApplyDateDiff, kStrict, 3, 5, "**s",
       "startDate endDate unit timezone startOfWeek"},
      {"$dateAdd", ApplyDateAdd, kStrict, 3, 4, "*sis", "startDate unit amount timezone"},
      {"$dateSubtract", ApplyDateAdd, kStrict, 3, 4, "*sis", "startDate unit amount timezone"},
  };
  return kTable;
}

}  // namespace lockstep::docs
