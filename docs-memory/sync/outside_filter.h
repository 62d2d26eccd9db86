// Finds local work that a token with a filter could not push.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_OUTSIDE_FILTER_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_OUTSIDE_FILTER_H_

#include "absl/status/statusor.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/sync_state.h"

namespace lockstep::docs {

// PERMISSION_DENIED, with an example and the ways out, if a sync in `scope` would push a user's
// write to a document outside the scope's filter. Suspends.
absl::Status CheckNothingOutsideFilter(Fiber& fiber, const ReadState& state,
                                       const SyncScope& scope);

// Whether every collection with documents outside the filter also has some inside, so that the user
// cannot leave it out of the sync. Suspends.
absl::StatusOr<bool> AreCollectionsMixed(Fiber& fiber, const ReadState& state,
                                         const SyncScope& scope);

// PERMISSION_DENIED, with an example and the ways out, if the store has a document outside the
// filter that the hub has never had. REQUIRES: the store syncs in `scope`. Suspends.
absl::Status CheckNoNewDocumentOutside(Fiber& fiber, const ReadState& state,
                                       const SyncScope& scope);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_OUTSIDE_FILTER_H_
