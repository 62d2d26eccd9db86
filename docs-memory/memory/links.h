// Reads the links and use counts of memories.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_LINKS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_LINKS_H_

#include <span>

#include "docs-memory/memory/memory_view.h"

namespace lockstep::docs::memory {

// MemoryView::Annotate without `superseded_by`, which depends on the time (Timeline).
absl::Status ReadLinksAndUses(Fiber& fiber, const MemoryView& view, std::span<Memory> memories);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_LINKS_H_
