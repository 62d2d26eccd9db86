// Fits a tool's answer into maxChars.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_ANSWER_BUDGET_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_ANSWER_BUDGET_H_

#include <cstdint>
#include <string_view>

#include "docs-memory/bson/value.h"

namespace lockstep::docs::mcp {

// Returns an answer whose JSON has at most `chars_max` UTF-16 code units. The items of the array
// `list` lose their details first, from the last one on. Then items are dropped, and then the text
// of the first one is cut. If not even its id fits, the answer has no items, whatever its length.
Document FitAnswer(const Document& answer, std::string_view list, int64_t chars_max);

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_ANSWER_BUDGET_H_
