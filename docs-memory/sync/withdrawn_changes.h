// A store pushes in order, so a change that exceeds a hub's limit blocks all later ones. Deleting
// its document is the user's way out: the store then sends the change without the document, and the
// hub rejects it.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_WITHDRAWN_CHANGES_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_WITHDRAWN_CHANGES_H_

#include "absl/status/statusor.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/sync/protocol.h"

namespace lockstep::docs {

// Whether changes that are queued after the request delete about as much as the queue adds up to
// there. Suspends.
absl::StatusOr<bool> DoDeletionsFollow(Fiber& fiber, const ReadState& state,
                                       const PushRequest& request);

// For a push that the hub has refused. Returns whether the request has changed, and is worth
// sending again. Suspends.
absl::StatusOr<bool> WithdrawDeleted(Fiber& fiber, const ReadState& state, const WireError& refusal,
                                     PushRequest& request);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_WITHDRAWN_CHANGES_H_
