// Restores an incremental backup by ordinary transactions.
//
// Each of them also checks and advances a progress key. So a restore continues where it was
// interrupted, and two at once cannot undo each other's writes.
#ifndef LOCKSTEP_KV_PARTITIONS_BACKUP_RESTORE_H_
#define LOCKSTEP_KV_PARTITIONS_BACKUP_RESTORE_H_

#include "kv/partitions/backup/chain.h"

namespace lockstep::ranges {

inline constexpr char kRestoreProgressKey[] = "lockstep:restore-in-progress";

// Returns the stamp that was restored. `at` 0: that of the interrupted restore, or the newest.
// Verifies the files before it writes. FAILED_PRECONDITION: the keyspace is not empty. Suspends.
absl::StatusOr<Stamp> RestoreChain(Fiber& fiber, Client& client, const ChainStore& store, Stamp at);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_BACKUP_RESTORE_H_
