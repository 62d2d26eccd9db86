// Syncs a store's indexes and policies with those at the hub.
#ifndef LOCKSTEP_DOCS_MEMORY_SYNC_CATALOG_SYNC_H_
#define LOCKSTEP_DOCS_MEMORY_SYNC_CATALOG_SYNC_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/store/store.h"
#include "docs-memory/store/sync_state.h"
#include "docs-memory/sync/definitions.h"
#include "docs-memory/sync/hub_client.h"

namespace lockstep::docs {

// The definitions of the synced collections that can be shared.
Definitions ShareableDefinitions(const Catalog& catalog, const SyncScope& scope);

// A three-way merge: compares each definition in the store and at the hub with what both had after
// the last sync, and copies it from the side that has changed. If both have, each keeps its own.
// Returns one sentence for each definition that stays different, with the reason. Suspends, and may
// be interrupted anywhere. Fails with a HubFailure or a failure of the store.
// REQUIRES: the store is synced in `scope`.
absl::StatusOr<std::vector<std::string>> SyncCatalog(Fiber& fiber, Store& store, HubClient& hub,
                                                     const SyncScope& scope, Duration timeout);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_SYNC_CATALOG_SYNC_H_
