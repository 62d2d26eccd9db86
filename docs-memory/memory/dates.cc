#include "docs-memory/memory/dates.h"

#include <string>

#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/number.h"

namespace lockstep::docs::memory {
namespace {

// A smaller Unix time is in seconds. As milliseconds, it would be before March 1973.
constexpr int64_t kUnixSecondsMax = 100'000'000'000;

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

}  // namespace lockstep::docs::memory
