// Takes backups while partitions split, merge and move, and restores them in memory.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_BACKUP_AUDITOR_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_BACKUP_AUDITOR_H_

#include "sim/cluster/workload.h"
#include "workloads/cluster/ranges_history.h"

namespace lockstep::system {

// Adds each restored keyspace to the history, as a read of all keys. Suspends until it is unwound
// or the clients stop.
void AuditBackups(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan,
                  RangesHistory& history);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_BACKUP_AUDITOR_H_
