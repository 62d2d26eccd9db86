// CollectionIndex: the recall index of all scopes of a collection at one sequence.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_COLLECTION_INDEX_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_COLLECTION_INDEX_H_

#include <memory>
#include <optional>

#include "docs-memory/memory/segment.h"
#include "docs-memory/store/reader.h"

namespace lockstep::docs::memory {

struct CollectionIndex final {
  Slot slots() const { return segments.back()->header().end; }
  size_t CountRemoved() const;

  Segments segments;  // at least one; the saved ones come first
  Sequence sequence = 0;
};

// Reads the whole collection.
absl::StatusOr<CollectionIndex> BuildCollectionIndex(Fiber& fiber, const ReadState& state,
                                                     const CollectionInfo& collection);

// Adds the changes up to `state` as one unsaved segment, into which it merges small ones, but none
// of the first `fixed`. Returns nothing if the oplog cannot tell what has changed. DATA_LOSS: the
// index is corrupt. REQUIRES: the index is not ahead of the state.
absl::StatusOr<std::optional<CollectionIndex>> ExtendIndex(Fiber& fiber, const ReadState& state,
                                                           const CollectionInfo& collection,
                                                           CollectionIndex index, size_t fixed);

// One unsaved segment with no trace of the removed slots. Reads no document. DATA_LOSS: the index
// is corrupt.
absl::StatusOr<CollectionIndex> CompactIndex(Fiber& fiber, const ReadState& state,
                                             const CollectionIndex& index);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_COLLECTION_INDEX_H_
