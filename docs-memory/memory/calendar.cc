#include "docs-memory/memory/calendar.h"

#include "docs-memory/memory/memory.h"

namespace lockstep::docs::memory {
namespace {

// Where the clocks go back to midnight, the day begins at the first of the two.
int64_t StartOfDay(const TimeZone& zone, int64_t local_midnight_ms) {
  const int64_t later_ms = zone.ToUtc(local_midnight_ms);
  return std::min(later_ms, local_midnight_ms - zone.OffsetAt(later_ms - 1));
}

}  // namespace

NamedPeriods Calendar::PeriodsIn(std::string_view question, int64_t now_ms) const {
  NamedPeriods named = FindPeriods(question, DayOf(now_ms) * kDayMs);
  for (Period& period : named.periods)
    period = {StartOfDay(zone, period.begin_ms), StartOfDay(zone, period.end_ms)};
  // A zone that moves across the date line skips a day.
  std::erase_if(named.periods, [](const Period& one) { return one.begin_ms >= one.end_ms; });
  return named;
}

int64_t Calendar::InstantOf(int64_t at_ms, bool is_local) const {
  if (!is_local) return at_ms;
  return at_ms % kDayMs == 0 ? StartOfDay(zone, at_ms) : zone.ToUtc(at_ms);
}

int64_t Calendar::DayOf(int64_t ms) const {
  const int64_t local_ms = ClampDate(ms) + zone.OffsetAt(ClampDate(ms));
  return local_ms / kDayMs - (local_ms % kDayMs < 0 ? 1 : 0);
}

}  // namespace lockstep::docs::memory
