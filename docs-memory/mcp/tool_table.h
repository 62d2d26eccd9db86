// The tools, as clients and their models see them.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_TOOL_TABLE_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_TOOL_TABLE_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "docs-memory/bson/value.h"

namespace lockstep::docs::mcp {

enum class Effect : uint8_t { kReads, kAdds, kChanges };

struct Tool final {
  std::string_view name;
  std::string_view command;
  Effect effect = Effect::kReads;
  // Names of arguments, separated by spaces. Every tool also takes user and agent.
  const char* required = "";
  const char* optional = "";
  std::string_view description;
};

std::span<const Tool> AllTools();
// The JSON Schema of every argument, by its name.
Document ArgumentSchemas();

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_TOOL_TABLE_H_
