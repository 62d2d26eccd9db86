// A date that a model or a person gives as text.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_DATE_ARGUMENT_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_DATE_ARGUMENT_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/value.h"
#include "docs-memory/query/time_zone.h"

namespace lockstep::docs::mcp {

// A time with an offset, or a day, which stands for its start in `zone`, or in UTC if that is
// empty. `name` is for the error.
inline absl::StatusOr<Value> DateArgument(std::string_view name, std::string_view text,
                                          std::string_view zone) {
  if (const auto time = ParseDate(std::string(text)); time.ok()) return Value::Date(time->ms);
  if (const auto day = ParseDate(std::string(text) + "T00:00Z"); day.ok())
    return Value::Date(TimeZone::Find(zone).value_or(TimeZone()).ToUtc(day->ms));
  return absl::InvalidArgumentError(
      std::string(name) +
      " must be a time with an offset, such as 2026-03-01T08:00:00Z, or a day, such as 2026-03-01");
}

// The fields of a command for that date. `timedAt` and `timedUntil` keep midnight UTC from counting
// as a bare day. Without a zone, a time of 00:00 stands for the day.
inline Document DateFields(std::string_view name, const Value& date, std::string_view text,
                           std::string_view zone) {
  constexpr int64_t kMsPerUtcDay = 86'400'000;
  const bool has_time =
      text.find(':') != text.npos && (!zone.empty() || text.find("T00:00") == text.npos);
  if (name != "asOf" && has_time && date.ref().int64() % kMsPerUtcDay == 0)
    return Document{{name, date}, {name == "at" ? "timedAt" : "timedUntil", date}};
  return Document{{name, date}};
}

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_DATE_ARGUMENT_H_
