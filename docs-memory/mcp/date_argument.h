// A date that a model or a person gives as text.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_DATE_ARGUMENT_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_DATE_ARGUMENT_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "docs-memory/bson/date_text.h"
#include "docs-memory/bson/value.h"

namespace lockstep::docs::mcp {

// A time with an offset, or a day, which stands for its start in UTC. `name` is for the error.
inline absl::StatusOr<Value> DateArgument(std::string_view name, std::string_view text) {
  for (const char* missing : {"", "T00:00Z"}) {
    const auto date = ParseDate(std::string(text) + missing);
    if (date.ok()) return Value::Date(date->ms);
  }
  return absl::InvalidArgumentError(
      std::string(name) +
      " must be a time with an offset, such as 2026-03-01T08:00:00Z, or a day, such as 2026-03-01");
}

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_DATE_ARGUMENT_H_
