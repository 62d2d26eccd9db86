// Online backups of an ApiCluster, and their restores in memory.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_API_BACKUPS_H_
#define LOCKSTEP_WORKLOADS_SERVICES_API_BACKUPS_H_

#include "workloads/services/api_cluster.h"

namespace lockstep::services {

// A backup that ends without an error must restore, also if calls failed while it was taken. A
// restore must fail with a failing store, without a slot, or with another number of slots.
absl::Status BackUpAndRestore(Fiber& fiber, ApiCluster& cluster);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_API_BACKUPS_H_
