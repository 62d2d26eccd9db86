// Imports the file of the MCP project's memory server: JSON Lines of entities and relations.
#ifndef LOCKSTEP_DOCS_MEMORY_MCP_GRAPH_IMPORT_H_
#define LOCKSTEP_DOCS_MEMORY_MCP_GRAPH_IMPORT_H_

#include <cstdint>
#include <vector>

#include "docs-memory/bson/json_cursor.h"
#include "docs-memory/mcp/tools.h"

namespace lockstep::docs::mcp {

// The fields of `remember` for each entity, observation and relation. INVALID_ARGUMENT names the
// line.
absl::StatusOr<std::vector<Document>> ReadKnowledgeGraph(JsonSource& source,
                                                         const ToolOptions& options);

// Returns how many of them were new. Ids follow from scope and content, so an import can be
// repeated, and continues after an interruption.
absl::StatusOr<int64_t> ImportMemories(const RunCommand& run, const ToolOptions& options,
                                       const std::vector<Document>& memories);

}  // namespace lockstep::docs::mcp

#endif  // LOCKSTEP_DOCS_MEMORY_MCP_GRAPH_IMPORT_H_
