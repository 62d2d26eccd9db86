// Finds the memories that a memory repeats, contradicts or resembles.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_RELATIONS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_RELATIONS_H_

#include <optional>
#include <vector>

#include "docs-memory/memory/memory_view.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {

struct Related final {
  Memory other;
  Relation relation;
};

// By wording, key and vector. Symmetric.
std::optional<Relation> RelationOf(const Memory& a, const Memory& b);

// Puts the index that FindRelated needs for the view's scope into the view's cache.
absl::Status PrepareToFindRelated(Fiber& fiber, const MemoryView& view);

// Among the memories of the same user, a few of each type. `memory` need not be stored yet.
absl::StatusOr<std::vector<Related>> FindRelated(Fiber& fiber, const MemoryView& view,
                                                 const Memory& memory);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_RELATIONS_H_
