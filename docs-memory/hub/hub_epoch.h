// The epoch names one history of a hub. Sequences of different epochs cannot be compared.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_EPOCH_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_EPOCH_H_

#include <algorithm>
#include <cstdint>

#include "docs-memory/hub/hub_keys.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// Gives restored rows a new epoch, so that stores compare their documents with the hub's. `epoch`
// must be equal on all members, and should differ from restore to restore.
inline void SetHubEpoch(uint64_t epoch, machine::StoreTransaction& rows) {
  rows.Put(machine::Column::kPrimary, kHubKey, BigEndian64(std::max<uint64_t>(epoch, 1)));
}

// Call it before the epoch changes. Only clients of the hub have known it, so it identifies devices
// that came after the backup. Both suspend in the store.
absl::Status RememberHubEpoch(Fiber& fiber, machine::StoreTransaction& rows);
absl::StatusOr<bool> IsFormerHubEpoch(Fiber& fiber, const machine::StoreView& view, uint64_t epoch);

// Whether a restore began `epoch`, the current one. Suspends in the store.
absl::StatusOr<bool> FollowsRestore(Fiber& fiber, const machine::StoreView& view, uint64_t epoch);

// The time of the epoch's first write; 0 unless a restore began it. Both suspend in the store.
absl::Status NoteEpochStart(Fiber& fiber, machine::StoreTransaction& rows, uint64_t epoch,
                            int64_t now_ms);
absl::StatusOr<uint64_t> ReadEpochStart(Fiber& fiber, const machine::StoreView& view);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_EPOCH_H_
