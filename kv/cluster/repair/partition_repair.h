// The methods of lockstep.admin.v1.Admin that replace a partition which has lost its quorum.
//
// A new partition gets the keys, and repair_client.h copies the rows into it. The old Raft group is
// never changed, so nothing can contradict its log. Three things keep it from serving again: the
// catalog sends no request to it, its lost nodes get no timestamps, and its survivors go dormant.
// The catalog has all progress, so any node can continue a repair.
#ifndef LOCKSTEP_KV_CLUSTER_REPAIR_PARTITION_REPAIR_H_
#define LOCKSTEP_KV_CLUSTER_REPAIR_PARTITION_REPAIR_H_

#include "framework/edge/grpc/grpc_service.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/partitions/partitions.h"

namespace lockstep::system {

// The references outlive the handlers.
struct RepairParts final {
  CatalogFollower& follower;
  ranges::Partitions& partitions;
  runtime::Environment& environment;
  ClusterId cluster;
};

void RegisterPartitionRepair(edge::GrpcRegistry& registry, const RepairParts& parts);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_REPAIR_PARTITION_REPAIR_H_
