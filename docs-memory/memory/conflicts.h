// The concurrent versions of a memory that sync could not merge.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_CONFLICTS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_CONFLICTS_H_

#include <vector>

#include "docs-memory/memory/memory_view.h"

namespace lockstep::docs::memory {

// Fills Memory::conflicts: {rev} with the fields that differ (null: missing), or {rev, forgotten}.
absl::Status AnnotateConflicts(Fiber& fiber, const MemoryView& view, Memory& memory);

// The conflicts that a write of these fields decides. One with `text` decides all in the scope.
absl::StatusOr<std::vector<Revision>> ConflictsDecidedBy(Fiber& fiber, const MemoryView& view,
                                                         ValueRef id, const Document& fields);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_CONFLICTS_H_
