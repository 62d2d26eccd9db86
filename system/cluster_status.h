// What one node knows of all nodes and groups, for `lockstep admin cluster status`.
#ifndef LOCKSTEP_SYSTEM_CLUSTER_STATUS_H_
#define LOCKSTEP_SYSTEM_CLUSTER_STATUS_H_

#include "absl/status/status.h"
#include "ranges/partitions.h"
#include "system/catalog_follower.h"
#include "system/keyspace_ports.h"

namespace lockstep::admin::v1 {
class StatusResponse;
}

namespace lockstep::system {

// Asks other nodes only about partitions that this one does not have. Suspends.
absl::Status FillClusterStatus(Fiber& fiber, CatalogFollower& follower, const KeyspacePorts& ports,
                               ranges::Partitions& partitions, admin::v1::StatusResponse& response);

}  // namespace lockstep::system

#endif  // LOCKSTEP_SYSTEM_CLUSTER_STATUS_H_
