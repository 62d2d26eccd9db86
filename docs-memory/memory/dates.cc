#include "docs-memory/memory/dates.h"

#include <cstdlib>
#include <string>

#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/number.h"

namespace lockstep::docs::memory {
namespace {

// A smaller Unix time is in seconds. As milliseconds, it would be before March 1973.
constexpr int64_t kUnixSecondsMax = 100'000'000'000;
// From reading the clock for `at` to the write.
constexpr int64_t kWriteDelayMsMax = 10'000;

std::optional<int64_t> DateMsOf(ValueRef value) {
  if (value.is(Type::kDate)) return value.int64();
  if (IsNumber(value.type)) {
    const auto time = Truncated(value);
    if (!time) return std::nullopt;
    return *time > -kUnixSecondsMax && *time < kUnixSecondsMax ? *time * 1000 : *time;
  }
  if (!value.is(Type::kString)) return std::nullopt;
  // Taking UTC for a missing offset is wrong by hours at most; the time of the import by years.
  for (const char* missing : {"", "Z", "T00:00Z"}) {
    const auto date = ParseDate(std::string(value.string()) + missing);
    if (date.ok()) return date->ms;
  }
  return std::nullopt;
}

}  // namespace

std::optional<int64_t> DateField(const Memory& memory, std::string_view field) {
  const auto ms = DateMsOf(memory.stored.document.Find(field).value_or(ValueRef()));
  return ms ? std::optional(ClampDate(*ms)) : std::nullopt;
}

std::optional<int64_t> EventDate(const Memory& memory) {
  const auto at_ms = DateField(memory, "at");
  if (!at_ms || !memory.String("key").empty() || DateField(memory, kClockAt) == at_ms)
    return std::nullopt;
  if (DateField(memory, "timedAt") == at_ms) return at_ms;
  // Releases up to 0.5 set `clockAt` only with a key.
  const int64_t written_ms = TimeOfChange(memory.stored.meta.rev, memory.stored.meta.updated_ms);
  return std::abs(written_ms - *at_ms) <= kWriteDelayMsMax ? std::nullopt : at_ms;
}

}  // namespace lockstep::docs::memory
