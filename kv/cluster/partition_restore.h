// Makes the partitions and the catalog of a backup agree, for a cluster with other members.
#ifndef LOCKSTEP_KV_CLUSTER_PARTITION_RESTORE_H_
#define LOCKSTEP_KV_CLUSTER_PARTITION_RESTORE_H_

#include "framework/recovery/restored_groups.h"
#include "kv/cluster/backup.h"

namespace lockstep::system {

// Afterwards every key has one partition, no transaction or transfer is open, and all members have
// all partitions. FAILED_PRECONDITION names the ranges that the backup lacks. Suspends. REQUIRES:
// `groups` has every group of the catalog.
absl::Status RestorePartitions(Fiber& fiber, replica::RestoredGroups& groups,
                               const Catalog& catalog, const RestoreOptions& restore);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PARTITION_RESTORE_H_
