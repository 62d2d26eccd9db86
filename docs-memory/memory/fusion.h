// Weighs words against vectors by how well each of them matches this query.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_FUSION_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_FUSION_H_

#include <span>

#include "docs-memory/memory/shortlist.h"
#include "docs-memory/query/near.h"

namespace lockstep::docs::memory {

// A candidate of a recall with a vector.
struct VectorMatch final {
  const Memory* memory = nullptr;  // null: it has no vector to compare
  bool is_nearest = false;         // the search by vector found it
};

// Sets the vector signal of each candidate, and the weights and the evidence of the list.
// REQUIRES: one match for each candidate, in an order that is the same in every store.
void FuseVectors(const NearSearch& near, std::span<const VectorMatch> matches, Shortlist& list);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_FUSION_H_
