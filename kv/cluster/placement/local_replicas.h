// Tells this node's replicas their placement, and whether they should lead.
//
// A partition without a preferred leader is led by the timestamp oracle's node. The parts of a
// transaction then share their messages and fsyncs.
#ifndef LOCKSTEP_KV_CLUSTER_PLACEMENT_LOCAL_REPLICAS_H_
#define LOCKSTEP_KV_CLUSTER_PLACEMENT_LOCAL_REPLICAS_H_

#include "kv/cluster/catalog_follower.h"

namespace lockstep::system {

// `gathers_by_default`: unless kGatherLeadersSetting says. For shard 0, once there is a system
// group.
[[noreturn]] void SteerLocalReplicas(Fiber& fiber, CatalogFollower& follower, NodeId self,
                                     bool gathers_by_default);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PLACEMENT_LOCAL_REPLICAS_H_
