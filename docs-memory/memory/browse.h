// Reads without ranking. Each returns the fields of its command's reply (docs/agent-memory.md).
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_BROWSE_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_BROWSE_H_

#include <string>

#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/results.h"

namespace lockstep::docs::memory {

struct SearchRequest final {
  std::string search = {};  // in the syntax of $text; empty: all memories, newest first
  Document filter = {};
  int64_t skip = 0;
  Budget budget = {};
};
// E_COMMAND, E_QUERY.
absl::StatusOr<Document> SearchMemories(Fiber& fiber, const MemoryView& view,
                                        const SearchRequest& request);

// The kept versions that belong to the scope, oldest first; also of a forgotten memory.
absl::StatusOr<std::vector<ChangeEvent>> VersionsInScope(Fiber& fiber, const MemoryView& view,
                                                         ValueRef id);
// The newest `limit` of them, 100 at most. NOT_FOUND if there is none.
absl::StatusOr<Document> DescribeHistory(Fiber& fiber, const MemoryView& view, ValueRef id,
                                         int64_t limit);

// `id`, or the UUID, ObjectId or integer that it spells if the scope knows only that.
absl::StatusOr<Value> ResolveId(Fiber& fiber, const MemoryView& view, ValueRef id);

// Reads every memory of the scope.
absl::StatusOr<Document> Summarize(Fiber& fiber, const MemoryView& view);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_BROWSE_H_
