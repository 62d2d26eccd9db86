// What a synced store knows about the versions of one document, for comparing it with a hub.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_DOCUMENT_PAST_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_DOCUMENT_PAST_H_

#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/sync_state.h"

namespace lockstep::docs {

struct DocumentPast final {
  Heads confirmed;  // what a hub last said, without the queue
  std::vector<QueuedChange> queued;
  std::vector<Erasure> erasures;  // that the store has carried out, in that order
  Revision erased;                // of the last of them
};
absl::StatusOr<DocumentPast> ReadDocumentPast(Fiber& fiber, const ReadState& state,
                                              const CollectionInfo& info, ValueRef id);

// The revisions in the document's history, and those that they replaced.
absl::StatusOr<std::set<Revision>> ReadSeenRevisions(Fiber& fiber, const ReadState& state,
                                                     const CollectionInfo& info, ValueRef id);

// The oldest version in the history that has exactly the document of this put, or none.
absl::StatusOr<Revision> FindEqualVersion(Fiber& fiber, const machine::StoreView& view,
                                          const Mutation& put);

// The ids of the collection's tombstones, and the erased ids whose next document is outside the
// store's filter. A tombstone's row has only the key of the id. Once a plain deletion has left the
// history, ids other than strings, integers, binaries and ObjectIds are omitted.
absl::StatusOr<std::vector<Value>> ReadDeletedIds(Fiber& fiber, const ReadState& state,
                                                  const CollectionInfo& info);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_DOCUMENT_PAST_H_
