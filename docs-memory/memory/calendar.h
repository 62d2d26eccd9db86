// Calendar: where the days of the user begin.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_CALENDAR_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_CALENDAR_H_

#include <cstdint>
#include <memory>
#include <string_view>

#include "docs-memory/memory/periods.h"
#include "docs-memory/query/time_zone.h"

namespace lockstep::docs::memory {

struct Calendar final {
  TimeZone zone = {};
  // The zone is the machine's, because the caller named none.
  bool is_assumed = false;
  // Exact comparisons read dates without a zone as UTC, although the caller named a zone.
  bool has_utc_dates = false;

  // FindPeriods, with the days of the zone.
  NamedPeriods PeriodsIn(std::string_view question, int64_t now_ms) const;
  // The instant to compare with those periods. `is_local`: the date had no zone.
  int64_t InstantOf(int64_t at_ms, bool is_local) const;
  // Counted from 1 January 1970.
  int64_t DayOf(int64_t ms) const;
  // The calendar that chooses among facts, most of which begin on a bare day.
  Calendar ForFacts() const { return is_assumed ? Calendar{.is_assumed = true} : *this; }
  bool has_local_dates() const { return !is_assumed && !has_utc_dates; }
  // The zone in which dates that have none are read (MemoryView::zone).
  std::shared_ptr<const TimeZone> LocalZone() const {
    return has_local_dates() ? std::make_shared<const TimeZone>(zone) : nullptr;
  }
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_CALENDAR_H_
