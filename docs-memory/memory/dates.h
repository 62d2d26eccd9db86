// The dates in the fields of a memory.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_DATES_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_DATES_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "docs-memory/memory/memory.h"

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

// When an event happened, if its writer said so. Nothing for a fact with a key.
std::optional<int64_t> EventDate(const Memory& memory);

inline bool HasEndedBy(const Memory& memory, int64_t ms) {
  return DateField(memory, kValidUntil).value_or(INT64_MAX) <= ms;
}

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_DATES_H_
