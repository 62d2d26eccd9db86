// How a synced store goes from one scope to another.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_SCOPE_CHANGE_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_SCOPE_CHANGE_H_

#include "absl/status/status.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/store/sync_state.h"

namespace lockstep::docs {

// Whether a hub has answered a push or a pull of the store.
bool IsAcceptedByHub(const SyncState& sync);

// No hub takes this for a lineage, so an older program cannot sync the store either.
inline constexpr char kErasedLineage[] = "erased";

// Whether the store has begun to erase its user. It talks to no hub again: one that was restored
// from an older backup would send the documents back.
bool IsErasedStore(const SyncState& sync);
// E_ERASED, with which such a store refuses syncs and writes to synced collections.
absl::Status ErasedStoreError();

// The filter may change, and collections may be added by name. E_SYNCED says what else differs,
// and what to do.
absl::Status CheckScopeChange(const SyncState& sync, const Catalog& catalog,
                              const SyncScope& wanted);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_SCOPE_CHANGE_H_
