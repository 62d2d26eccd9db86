// The models of the operators on dates, from strftime and the European rule of summer time.
#include <cmath>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/query/time_zone.h"
#include "workloads/documents/language/operator_models.h"
#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {
namespace {

constexpr int64_t kHour = 3'600'000;
constexpr int64_t kDay = 24 * kHour;
constexpr int64_t kDateRange = 100'000'000 * kDay;

int64_t FloorTo(int64_t number, int64_t unit) { return number - (number % unit + unit) % unit; }
int64_t MsOf(absl::CivilSecond time) { return (time - absl::CivilSecond()) * 1000; }
absl::CivilDay DayOf(int64_t ms) { return absl::CivilDay() + FloorTo(ms, kDay) / kDay; }

std::string Strftime(const std::string& format, int64_t ms) {
  return absl::FormatTime(format, absl::FromUnixMillis(ms), absl::UTCTimeZone());
}

// Nothing for a zone that the grammar does not have.
std::optional<int64_t> ZoneOffset(const Term& zone, int64_t ms = 0) {
  const std::string name = zone.Or("UTC").text();
  if (name == "UTC") return 0;
  if (name == "+05:30") return 11 * kHour / 2;
  if (name == "-0330") return -7 * kHour / 2;
  if (name == "-08") return -8 * kHour;
  if (name != "Europe/Berlin") return std::nullopt;
  const int64_t year = DayOf(ms).year();
  if (year < 1996) return TimeZone::Find(name).value().OffsetAt(ms);
  const auto change_before = [&](int month) {
    return MsOf(absl::PrevWeekday(absl::CivilDay(year, month), absl::Weekday::sunday)) + kHour;
  };
  return ms >= change_before(4) && ms < change_before(11) ? 2 * kHour : kHour;
}

// The last instant at which the zone's clocks show this time, or would have without a change.
Term FromLocal(const Term& zone, int64_t local) {
  const int64_t later = local - *ZoneOffset(zone, local + kDay);
  return Value::Date(
      later + *ZoneOffset(zone, later) == local ? later : local - *ZoneOffset(zone, local - kDay));
}

struct Zoned final {
  Zoned(const Term& value, const Term& zone) {
    const Term date = value.is_number() || value.is(Type::kString) ? Term() : ModelDate(value);
    utc = date.whole();
    is_valid = date.exists() && utc >= -kDateRange && utc <= kDateRange && ZoneOffset(zone);
    local = utc + (is_valid ? *ZoneOffset(zone, utc) : 0);
  }

  // Empty for an unknown specifier.
  std::string Format(char letter) const {
    const int64_t minutes = (local - utc) / 60'000;
    if (letter == 'L') return Strftime("%E3f", local);
    if (letter == 'w') return absl::StrCat(std::stoi(Strftime("%w", local)) + 1);
    if (letter == 'Z') return absl::StrCat(minutes);
    if (letter == 'z') return Strftime(minutes < 0 ? "-%H%M" : "+%H%M", std::abs(minutes) * 60'000);
    if (letter == 'Y' || letter == 'G')
      return absl::StrCat(absl::Dec(std::stoi(Strftime({'%', letter}, local)), absl::kZeroPad4));
    return absl::StrContains("mdHMSjuUVbB%", letter) ? Strftime({'%', letter}, local) : "";
  }

  int64_t utc = 0;
  int64_t local = 0;
  bool is_valid = false;
};

Term Formatted(const Zoned& time, const std::string& format) {
  std::string text;
  for (size_t at = 0; at < format.size(); ++at) {
    if (format[at] != '%') {
      text += format[at];
      continue;
    }
    const std::string part = time.Format(format[++at]);
    if (part.empty() || (part[0] == '-' && absl::StrContains("YG", format[at]))) return {};
    text += part;
  }
  return text;
}

template <char kLetter>
Term PartOfDate(const Operands& x) {
  const Zoned time(x[0], x[1]);
  return time.is_valid ? std::stoi(time.Format(kLetter)) : Term::Refusal();
}

Term DateToParts(const Operands& x) {
  if (!Zoned(x[0], x[1]).is_valid) return Term::Refusal();
  return Term::Object({{"year", PartOfDate<'Y'>(x)},
                       {"month", PartOfDate<'m'>(x)},
                       {"day", PartOfDate<'d'>(x)},
                       {"hour", PartOfDate<'H'>(x)},
                       {"minute", PartOfDate<'M'>(x)},
                       {"second", PartOfDate<'S'>(x)},
                       {"millisecond", PartOfDate<'L'>(x)}});
}

Term DateFromParts(const Operands& x) {
  for (size_t i = 0; i < 7; ++i) {
    if (std::abs(x[i].real()) > (i < 5 ? 32767 : 8.64e12)) return Term::Refusal();
  }
  if (x[0].whole() < 1 || x[0].whole() > 9999 || !ZoneOffset(x[7])) return Term::Refusal();
  const absl::CivilDay day(x[0].whole(), x[1].Or(1).whole(), x[2].Or(1).whole());
  return FromLocal(x[7], MsOf(day) + x[3].whole() * kHour + x[4].whole() * 60'000 +
                             x[5].whole() * 1000 + x[6].whole());
}

Term DateToString(const Operands& x) {
  if (x[0].is_null()) return x.Has(3) ? x[3] : Term::Null();
  const Zoned time(x[0], x[2]);
  if (!time.is_valid) return Term::Refusal();
  const std::string usual = absl::StrCat("%Y-%m-%dT%H:%M:%S.%L", time.local == time.utc ? "Z" : "");
  return Formatted(time, x[1].Or(usual).text()).Or(Term::Refusal());
}

Term DateFromString(const Operands& x) {
  if (!ZoneOffset(x[2]) || x[1].text() == "%q") return Term::Refusal();
  if (x[0].is_null()) return x.Has(4) ? x[4] : Term::Null();
  const std::string text = x[0].text();
  const bool has_offset = text.find_first_of("Z+") != text.npos;
  const bool fits =
      !x.Has(1) || (absl::StrContains(text, 'T') == absl::StrContains(x[1].text(), 'T') &&
                    has_offset == x[1].text().ends_with('z'));
  const Term date = ModelDate(text);
  if (!fits || !date.exists()) return x.Has(3) ? x[3] : Term::Refusal();
  return has_offset ? date : FromLocal(x[2], date.whole());
}

struct DateUnit final {
  DateUnit(const Term& name, const Term& first_day) {
    constexpr std::pair<std::string_view, int64_t> kLengths[] = {
        {"millisecond", 1},   {"second", 1000},       {"minute", 60'000},
        {"hour", kHour},      {"day", kDay},          {"week", 7 * kDay},
        {"month", 31 * kDay}, {"quarter", 92 * kDay}, {"year", 366 * kDay}};
    for (const auto& [known, length] : kLengths) {
      if (known == name.text()) ms = length;
    }
    months = ms / (30 * kDay);
    if (name.text() != "week") return;
    for (int i = 0; i < 7; ++i, origin += kDay) {
      if (absl::StartsWithIgnoreCase(first_day.Or("sun").text(), Strftime("%a", origin))) return;
    }
    ms = 0;
  }

  bool Allows(int64_t count) const {
    return ms > 0 && count <= kDateRange / ms && count >= -kDateRange / ms;
  }
  int64_t CountUntil(int64_t local) const {
    if (months == 0) return FloorTo(local - origin, ms) / ms;
    return FloorTo((DayOf(local).year() - 2000) * 12 + DayOf(local).month() - 1, months) / months;
  }
  int64_t After(int64_t local, int64_t count) const {
    if (months == 0) return local + count * ms;
    const absl::CivilDay from = DayOf(local);
    absl::CivilDay to(from.year(), from.month() + count * months, from.day());
    if (to.day() != from.day()) to -= to.day();
    return local + (to - from) * kDay;
  }

  int64_t ms = 0;  // 0: unknown
  int64_t months = 0;
  int64_t origin = MsOf(absl::CivilDay(2000));
};

Term DateTrunc(const Operands& x) {
  const Zoned time(x[0], x[3]);
  const DateUnit unit(x[1], x[4]);
  const int64_t bin = x[2].Or(1).whole();
  if (!time.is_valid || bin < 1 || !unit.Allows(bin)) return Term::Refusal();
  const auto truncate = [&](int64_t local) {
    return unit.After(unit.origin, FloorTo(unit.CountUntil(local), bin));
  };
  const int64_t offset = *ZoneOffset(x[3], unit.origin);
  return unit.ms < kDay ? Value::Date(truncate(time.utc + offset) - offset)
                        : FromLocal(x[3], truncate(time.local));
}

Term DateDiff(const Operands& x) {
  const Zoned start(x[0], x[3]);
  const Zoned end(x[1], x[3]);
  const DateUnit unit(x[2], x[4]);
  if (!start.is_valid || !end.is_valid || !unit.Allows(0)) return Term::Refusal();
  return unit.CountUntil(unit.ms < kDay ? start.local + end.utc - start.utc : end.local) -
         unit.CountUntil(start.local);
}

Term DateAdd(const Operands& x) {
  const Zoned time(x[0], x[3]);
  const DateUnit unit(x[1], {});
  if (!time.is_valid || !unit.Allows(x[2].whole())) return Term::Refusal();
  const int64_t local = unit.After(time.local, x.op == "$dateAdd" ? x[2].whole() : -x[2].whole());
  const int64_t moved = time.utc + local - time.local;
  return unit.ms < kDay || moved + *ZoneOffset(x[3], moved) == local ? Value::Date(moved)
                                                                     : FromLocal(x[3], local);
}

constexpr OperatorModel kDateModels[] = {
    {"$year ", "?*s", PartOfDate<'Y'>},
    {"$month ", "?*s", PartOfDate<'m'>},
    {"$dayOfMonth ", "?*s", PartOfDate<'d'>},
    {"$hour ", "?*s", PartOfDate<'H'>},
    {"$minute ", "?*s", PartOfDate<'M'>},
    {"$second ", "?*s", PartOfDate<'S'>},
    {"$millisecond ", "?*s", PartOfDate<'L'>},
    {"$dayOfYear ", "?*s", PartOfDate<'j'>},
    {"$dayOfWeek ", "?*s", PartOfDate<'w'>},
    {"$week ", "?*s", PartOfDate<'U'>},
    {"$isoDayOfWeek ", "?*s", PartOfDate<'u'>},
    {"$isoWeek ", "?*s", PartOfDate<'V'>},
    {"$isoWeekYear ", "?*s", PartOfDate<'G'>},
    {"$dateToParts ", "?*s", DateToParts},
    {"$dateFromParts ", "?iiiiiiis", DateFromParts},
    {"$dateToString ", "*ss*", DateToString},
    {"$dateFromString ", "*ss*", DateFromString},
    {"$dateTrunc ", "?*sis", DateTrunc},
    {"$dateDiff ", "?**s", DateDiff},
    {"$dateAdd $dateSubtract ", "?*sis", DateAdd},
};

}  // namespace

std::span<const OperatorModel> DateOperatorModels() { return kDateModels; }

Term ModelDate(const Term& value) {
  if (value.is(Type::kDate) || (value.is_number() && Truncated(value.ref())))
    return Value::Date(value.whole());
  if (value.is(Type::kTimestamp))
    return Value::Date(std::stoll(Split(value.Show(), ":")[2]) * 1000);
  if (value.is(Type::kObjectId))
    return Value::Date(std::stoll(Split(value.Show(), "\"")[3].substr(0, 8), nullptr, 16) * 1000);
  for (const char* format : {"%E4Y-%m-%d", "%E4Y-%m-%dT%H:%M:%E*S", "%E4Y-%m-%dT%H:%M:%E*S%Ez"}) {
    absl::Time time;
    if (absl::ParseTime(format, value.text(), &time, nullptr))
      return Value::Date(absl::ToUnixMillis(time));
  }
  return {};
}

Term ModelDateText(const Term& date) { return Formatted(Zoned(date, {}), "%Y-%m-%dT%H:%M:%S.%LZ"); }

}  // namespace lockstep::docs::queries
