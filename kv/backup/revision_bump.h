// Keeps clients of the old cluster from mistaking a restored keyspace for the one they knew.
#ifndef LOCKSTEP_KV_BACKUP_REVISION_BUMP_H_
#define LOCKSTEP_KV_BACKUP_REVISION_BUMP_H_

#include <cstdint>

#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::kv {

// More revisions than a cluster makes between two backups.
inline constexpr int64_t kDefaultRevisionBump = 1'000'000'000;

// Raises the revision by `bump` and marks all earlier ones as compacted, so a resumed watch gets
// "compacted". Keys keep their revisions. 0 changes nothing. OUT_OF_RANGE: the revision would
// overflow. Suspends.
absl::Status BumpRevision(Fiber& fiber, machine::StoreTransaction& store, int64_t bump);

// Makes the first change after the bump take its revision from the clock
// (kv/state/mvcc/revision_gap.h). Suspends. REQUIRES: all members of the new cluster know protocol
// version 8.
absl::Status OpenRevisionGap(Fiber& fiber, machine::StoreTransaction& store);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_BACKUP_REVISION_BUMP_H_
