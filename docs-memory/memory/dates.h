// The dates in the fields of a memory.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_DATES_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_DATES_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "docs-memory/memory/memory.h"
#include "docs-memory/query/time_zone.h"

namespace lockstep::docs::memory {

// The first instant at which a fact no longer holds.
inline constexpr std::string_view kValidUntil = "validUntil";
// The writer's clock. If it equals `at`, the date is from that clock and not the caller's. A flag
// would stay set when an older release or a plain update changes `at`.
inline constexpr std::string_view kClockAt = "clockAt";

// A BSON date, ISO 8601 text, a Unix time or a number such as 20260310, clamped. Nothing for any
// other value.
std::optional<int64_t> DateField(const Memory& memory, std::string_view field);
// Whether it is a bare day or a time without a zone. DateField reads those as UTC, but they must
// keep their day in every zone.
bool IsLocalDate(const Memory& memory, std::string_view field);
// DateField, with such a date in `zone`. The two differ by less than a day.
std::optional<int64_t> DateFieldIn(const Memory& memory, std::string_view field,
                                   const std::optional<TimeZone>& zone);
// The same for Memory::at_ms.
inline int64_t BeginIn(const Memory& memory, const std::optional<TimeZone>& zone) {
  const auto at_ms = DateFieldIn(memory, "at", zone);
  return at_ms ? *at_ms : memory.at_ms();
}

// When an event happened, if its writer said so. Nothing for a fact with a key.
std::optional<int64_t> EventDate(const Memory& memory);

inline bool HasEndedBy(const Memory& memory, int64_t ms, const std::optional<TimeZone>& zone = {}) {
  return DateFieldIn(memory, kValidUntil, zone).value_or(INT64_MAX) <= ms;
}

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_DATES_H_
