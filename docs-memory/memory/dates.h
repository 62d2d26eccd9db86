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

// A date of a memory, and the fields that say how to read it while they are equal to it.
struct DateNames final {
  std::string_view date;
  std::string_view timed;  // this midnight of UTC is an instant, not a bare day
  std::string_view local;  // this time had no zone
};
inline constexpr DateNames kBeginNames{"at", "timedAt", "localAt"};
inline constexpr DateNames kEndNames{kValidUntil, "timedUntil", "localUntil"};

// A date in ISO 8601.
struct TextDate final {
  enum class Form : uint8_t { kDay, kLocalTime, kInstant };

  static std::optional<TextDate> Parse(std::string_view text);
  // Reads a day or a local time in `zone`, or in UTC if that is null.
  int64_t InstantIn(const TimeZone* zone) const;

  int64_t ms = 0;  // with UTC for a missing offset
  Form form = Form::kInstant;
  bool names_time_of_day = false;  // other than midnight, in its own zone
};

// A BSON date, ISO 8601 text, a Unix time or a number such as 20260310, clamped. Nothing for any
// other value. It ignores the memory's zone, so use InstantField to compare with other times.
std::optional<int64_t> DateField(const Memory& memory, std::string_view field);
// Whether it is a bare day or a time without a zone. DateField reads those as UTC, but they must
// keep their day in every zone.
bool IsLocalDate(const Memory& memory, const DateNames& names);
// DateField, with such a date in the memory's zone.
std::optional<int64_t> DateInZone(const Memory& memory, const DateNames& names);
// When a memory begins ("at") or ends (kValidUntil). It differs from DateField by less than a day.
std::optional<int64_t> InstantField(const Memory& memory, std::string_view field);

// When an event happened, if its writer said so. Nothing for a fact with a key.
std::optional<int64_t> EventDate(const Memory& memory);

inline bool HasEndedBy(const Memory& memory, int64_t ms) {
  return InstantField(memory, kValidUntil).value_or(INT64_MAX) <= ms;
}

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_DATES_H_
