// Restores a backup of partitions in memory: whole, with a failing store, and without one
// partition.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_PARTIAL_RESTORES_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_PARTIAL_RESTORES_H_

#include <string>

#include "workloads/cluster/conformance/methods/served_cluster.h"

namespace lockstep::mixed {

// REQUIRES: the cluster has been at rest since the backup, and its partitions have `rows`.
void CheckPartialRestores(ServedCluster& cluster, const std::string& backup,
                          const ServedCluster::Rows& rows);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_PARTIAL_RESTORES_H_
