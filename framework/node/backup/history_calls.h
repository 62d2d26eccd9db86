// A running group's history (framework/machine/history.h). All functions suspend.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_HISTORY_CALLS_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_HISTORY_CALLS_H_

#include "absl/status/statusor.h"
#include "framework/machine/history.h"
#include "framework/node/group_client.h"

namespace lockstep::replica {

// As far as this node's replica has applied.
absl::StatusOr<machine::History> HistoryOf(Fiber& fiber, GroupClient& group, MonoTime deadline);

// Does nothing if the outbox is not held.
absl::Status ReleaseOutbox(Fiber& fiber, GroupClient& group, MonoTime deadline);

// Has a restored cluster agree on the protocol that its history needs. `lockstep backup restore`
// cannot do that for a service whose program it does not know. Returns when nothing is left to do.
void BeginRestoredHistory(Fiber& fiber, GroupClient& group);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_HISTORY_CALLS_H_
