// What one node knows of all nodes and groups, for `lockstep admin cluster status`.
#ifndef LOCKSTEP_KV_CLUSTER_CLUSTER_STATUS_H_
#define LOCKSTEP_KV_CLUSTER_CLUSTER_STATUS_H_

#include "absl/status/status.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/cluster/keyspace_ports.h"
#include "kv/partitions/partitions.h"

namespace lockstep::admin::v1 {
class StatusResponse;
}

namespace lockstep::system {

// Asks other nodes only about partitions that this one does not have. Suspends.
absl::Status FillClusterStatus(Fiber& fiber, CatalogFollower& follower, const KeyspacePorts& ports,
                               ranges::Partitions& partitions, admin::v1::StatusResponse& response);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_CLUSTER_STATUS_H_
