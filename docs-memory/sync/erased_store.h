// What a store does when the hub says that its user was erased.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_ERASED_STORE_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_ERASED_STORE_H_

#include "absl/status/status.h"
#include "docs-memory/store/scope_change.h"
#include "docs-memory/store/store.h"

namespace lockstep::docs {

// Marks the hub's refusal as one after which the store must be erased.
absl::Status WithErasureOrder(absl::Status refusal);
bool OrdersErasure(const absl::Status& status);

// Purges all documents of the synced collections, with their history, queued changes and the bodies
// of dead letters. Returns E_ERASED when that is done, or else the store's error. After a crash or
// an error, call it again. REQUIRES: the store is synced, and no sync is writing to it. Suspends.
absl::Status EraseStore(Fiber& fiber, Store& store);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_ERASED_STORE_H_
