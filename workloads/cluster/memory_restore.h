// Restores a backup into memory, so that a workload can compare it with its model. Both suspend.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MEMORY_RESTORE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MEMORY_RESTORE_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "checkers/stamp_certificate.h"
#include "framework/recovery/restored_groups.h"
#include "kv/cluster/backup.h"

namespace lockstep::system {

// Calls `inspect` when the product has done its part.
absl::Status RestoreInMemory(Fiber& fiber, runtime::Environment& environment,
                             const std::string& bytes, const RestoreOptions& restore,
                             absl::FunctionRef<absl::Status(replica::RestoredGroups&)> inspect);

// Adds the newest rows of all partitions to `rows`.
absl::Status ReadRestoredPartitions(Fiber& fiber, replica::RestoredGroups& groups,
                                    std::vector<checkers::StampedRow>& rows);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MEMORY_RESTORE_H_
