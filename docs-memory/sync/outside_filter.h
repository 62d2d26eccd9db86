// Finds local work that a token with a filter could not push.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_OUTSIDE_FILTER_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_OUTSIDE_FILTER_H_

#include "absl/status/status.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/sync_state.h"

namespace lockstep::docs {

// PERMISSION_DENIED, with an example and the ways out, if a sync in `scope` would push a user's
// write to a document outside the scope's filter. Suspends.
absl::Status CheckNothingOutsideFilter(Fiber& fiber, const ReadState& state,
                                       const SyncScope& scope);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_OUTSIDE_FILTER_H_
