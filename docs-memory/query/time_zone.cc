#include "docs-memory/query/time_zone.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/time/civil_time.h"
#include "docs-memory/bson/date_text.h"

namespace lockstep::docs {
namespace {

// An offset that holds until the next period starts. Both numbers are seconds.
struct ZonePeriod final {
  int64_t start : 44;
  int64_t offset : 20;
};

struct NamedZone final {
  char name[40];
  int first;
  int end;
};

constexpr int64_t kFirstSecond = -(int64_t{1} << 40);

// Defines kZonesLastYear, kZonePeriods and kNamedZones, which is sorted.
#include <time_zones.inc>

// Moves a time after the table's end to its last year that has the same calendar.
int64_t WithinZoneTable(int64_t seconds) {
  const absl::CivilYear year(absl::CivilSecond() + seconds);
  if (year.year() <= kZonesLastYear) return std::max(seconds, kFirstSecond);
  absl::CivilYear twin(kZonesLastYear);
  while (absl::GetWeekday(twin) != absl::GetWeekday(year) ||
         absl::GetWeekday(twin + 1) != absl::GetWeekday(year + 1))
    --twin;
  return seconds - (absl::CivilSecond(year) - absl::CivilSecond(twin));
}

}  // namespace

std::optional<TimeZone> TimeZone::Find(std::string_view name) {
  TimeZone zone;
  const NamedZone* const named =
      std::partition_point(std::begin(kNamedZones), std::end(kNamedZones),
                           [&](const NamedZone& one) { return one.name < name; });
  if (named != std::end(kNamedZones) && named->name == name) {
    zone.first_ = named->first;
    zone.end_ = named->end;
    return zone;
  }
  const auto midnight = ParseDate("1970-01-01T00:00" + std::string(name));
  if (!midnight.ok() || name.starts_with(':')) return std::nullopt;
  zone.fixed_ms_ = -midnight->ms;
  return zone;
}

int64_t TimeZone::OffsetAt(int64_t utc_ms) const {
  if (first_ == end_) return fixed_ms_;
  const int64_t seconds = WithinZoneTable(utc_ms / 1000 - (utc_ms % 1000 < 0 ? 1 : 0));
  const ZonePeriod* const next =
      std::partition_point(kZonePeriods + first_, kZonePeriods + end_,
                           [&](const ZonePeriod& period) { return period.start <= seconds; });
  return int64_t{std::prev(next)->offset} * 1000;
}

int64_t TimeZone::ToUtc(int64_t local_ms) const {
  constexpr int64_t kOffsetMsMax = 86'400'000;
  const int64_t before = OffsetAt(local_ms - kOffsetMsMax);
  const int64_t after = OffsetAt(local_ms + kOffsetMsMax);
  return local_ms - (OffsetAt(local_ms - after) == after ? after : before);
}

}  // namespace lockstep::docs
