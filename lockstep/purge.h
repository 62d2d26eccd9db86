// Removes deleted data from the files of a node.
#ifndef LOCKSTEP_LOCKSTEP_PURGE_H_
#define LOCKSTEP_LOCKSTEP_PURGE_H_

#include "absl/status/status.h"
#include "lockstep/group.h"

namespace lockstep {

// After OK, no file of the group's shard on this node has an entry that was applied before the
// call, or a row that was deleted or overwritten by then. Each member must call it for itself.
//
// The node goes on serving. It rewrites its whole store, so the call takes time and free space in
// proportion. It deletes quarantined copies of the store and the log, and members that are behind
// get a snapshot. A backup or snapshot that is being read delays it. After an error, call it again.
// Suspends.
absl::Status PurgeFiles(Fiber& fiber, const Group& group, MonoTime deadline);

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_PURGE_H_
