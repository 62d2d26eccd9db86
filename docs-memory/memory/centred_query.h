// CentredQuery: compares vectors without what the query's neighbours have in common, such as a name
// in every text, the style of a chat, or the bias of a model.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_CENTRED_QUERY_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_CENTRED_QUERY_H_

#include <span>

#include "docs-memory/memory/memory.h"
#include "docs-memory/query/near.h"

namespace lockstep::docs::memory {

// The centre of a few neighbours is mostly chance, so it counts as if there were this many more at
// the origin.
inline constexpr int64_t kNeighboursAtOrigin = 2;

// Whether the field `vector` is all zeros. That has no direction, so it counts as no vector.
bool HasZeroVector(const Document& fields);

// Borrows the search.
class CentredQuery final {
 public:
  CentredQuery(const NearSearch& near, std::span<const Memory* const> neighbours);
  // From the centre, with length 1.
  const VectorComponents& direction() const { return direction_; }
  VectorComponents DirectionOf(const Memory& memory) const;

 private:
  const NearSearch& near_;
  VectorComponents centre_;
  VectorComponents direction_;  // from the centre to the query
};

// Of two directions, from -1 to 1.
Fraction CosineBetween(const VectorComponents& a, const VectorComponents& b);
// REQUIRES: at least one.
VectorComponents MeanDirection(std::span<const VectorComponents> directions);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_CENTRED_QUERY_H_
