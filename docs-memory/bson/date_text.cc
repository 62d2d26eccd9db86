#include "docs-memory/bson/date_text.h"

#include <chrono>
#include <cstddef>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/str_format.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

constexpr int64_t kMsOfMinute = 60'000;
constexpr int64_t kMinutesOfDay = 1440;
constexpr int64_t kMsOfDay = 86'400'000;
constexpr int64_t kYear10000Ms = 253'402'300'800'000;
constexpr char kForm[] = "a date is like 2024-05-06T07:08:09.123Z";

// Reads a text from left to right.
class DateReader final {
 public:
  explicit DateReader(std::string_view text) : rest_(text) {}

  bool AtEnd() const { return rest_.empty(); }
  // So many digits, as a number.
  std::optional<int> Digits(size_t count) {
    if (rest_.size() < count) return std::nullopt;
    int number = 0;
    for (const char c : rest_.substr(0, count)) {
      if (c < '0' || c > '9') return std::nullopt;
      number = number * 10 + (c - '0');
    }
    rest_.remove_prefix(count);
    return number;
  }
  // One of the characters, if it is next.
  char TakeOneOf(std::string_view characters) {
    if (rest_.empty() || characters.find(rest_[0]) == std::string_view::npos) return '\0';
    const char taken = rest_[0];
    rest_.remove_prefix(1);
    return taken;
  }
  // "2024-05-06": days since 1970. Nothing: it has another form, or is in no calendar.
  std::optional<int64_t> Day() {
    const auto year = Digits(4);
    if (!year || TakeOneOf("-") == '\0') return std::nullopt;
    const auto month = Digits(2);
    if (!month || TakeOneOf("-") == '\0') return std::nullopt;
    const auto day = Digits(2);
    if (!day) return std::nullopt;
    const std::chrono::year_month_day date{std::chrono::year(*year),
                                           std::chrono::month(static_cast<unsigned>(*month)),
                                           std::chrono::day(static_cast<unsigned>(*day))};
    if (!date.ok()) return std::nullopt;
    return std::chrono::sys_days(date).time_since_epoch().count();
  }

 private:
  std::string_view rest_;
};

absl::Status Wrong(std::string_view why) {
  return absl::InvalidArgumentError(std::string(why) + ": " + kForm);
}

// ".123456": the milliseconds; more digits are left out.
absl::Status ReadFraction(DateReader& reader, ParsedDate& date) {
  if (reader.TakeOneOf(".") == '\0') return absl::OkStatus();
  int64_t unit = 100;
  std::optional<int> digit = reader.Digits(1);
  if (!digit) return Wrong("there are no digits behind the point");
  for (; digit; digit = reader.Digits(1), unit /= 10) {
    date.ms += *digit * unit;
    date.is_cut = date.is_cut || (unit == 0 && *digit != 0);
  }
  return absl::OkStatus();
}

// "Z", "+02:00": minutes east of Greenwich.
absl::StatusOr<int> ReadOffset(DateReader& reader) {
  if (reader.AtEnd()) {
    return absl::InvalidArgumentError(
        "the date has no time zone: end it with Z (UTC) or an offset such as +02:00");
  }
  if (reader.TakeOneOf("Zz") != '\0') return 0;
  const char sign = reader.TakeOneOf("+-");
  const auto hours = sign == '\0' ? std::nullopt : reader.Digits(2);
  if (!hours || *hours > 23) return Wrong("the time zone is neither Z nor like +02:00");
  int minutes = 0;
  if (!reader.AtEnd()) {
    (void)reader.TakeOneOf(":");
    const auto read = reader.Digits(2);
    if (!read || *read > 59) return Wrong("the time zone is neither Z nor like +02:00");
    minutes = *read;
  }
  return (sign == '-' ? -1 : 1) * (*hours * 60 + minutes);
}

}  // namespace

absl::StatusOr<ParsedDate> ParseDate(std::string_view text) {
  DateReader reader(text);
  const std::optional<int64_t> day = reader.Day();
  if (!day) return Wrong("this is no date of the calendar");
  if (reader.AtEnd()) {
    return absl::InvalidArgumentError(
        "the date has no time: write 2024-05-06T00:00:00Z if its day began then");
  }
  if (reader.TakeOneOf("Tt ") == '\0') return Wrong("no time follows the date");
  const auto hour = reader.Digits(2);
  const bool has_minute = reader.TakeOneOf(":") != '\0';
  const auto minute = has_minute ? reader.Digits(2) : std::nullopt;
  if (!hour || !minute || *hour > 23 || *minute > 59) return Wrong("this is no time of a day");
  int second = 0;
  ParsedDate date;
  if (reader.TakeOneOf(":") != '\0') {
    const auto read = reader.Digits(2);
    if (!read || *read > 60) return Wrong("this is no time of a day");
    second = *read;
    if (absl::Status status = ReadFraction(reader, date); !status.ok()) return status;
  }
  const absl::StatusOr<int> offset = ReadOffset(reader);
  if (!offset.ok()) return offset.status();
  if (!reader.AtEnd()) return Wrong("more follows the date");
  const int64_t minutes = *day * kMinutesOfDay + *hour * int64_t{60} + *minute - *offset;
  // [RFC 3339, 5.7] Only the last minute of a day of UTC has a second 60.
  if (second == 60 && (minutes + 1) * kMsOfMinute % kMsOfDay != 0)
    return Wrong("this minute has no second 60");
  date.ms += minutes * kMsOfMinute + second * int64_t{1000};
  return date;
}

bool HasDateText(int64_t ms) { return ms >= 0 && ms < kYear10000Ms; }

void AppendDateText(int64_t ms, std::string& out) {
  CHECK(HasDateText(ms));
  const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(ms / kMsOfDay))};
  const int64_t of_day = ms % kMsOfDay;
  absl::StrAppendFormat(&out, "%04d-%02d-%02dT%02d:%02d:%02d", static_cast<int>(date.year()),
                        static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                        of_day / 3'600'000, of_day / kMsOfMinute % 60, of_day / 1000 % 60);
  if (of_day % 1000 != 0) absl::StrAppendFormat(&out, ".%03d", of_day % 1000);
  out += "Z";
}

}  // namespace lockstep::docs
