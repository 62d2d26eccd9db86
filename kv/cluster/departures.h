// Departures: a removed member leaves the system group and then the main group last.
//
// A node stops when the main group has dropped it, and other groups may still need its vote then.
// So the main group keeps it as a learner until its leader has seen all other groups without it.
// The system group does the same for the groups of its catalog: a node learns only from there that
// it is a voter of a new group.
#ifndef LOCKSTEP_KV_CLUSTER_DEPARTURES_H_
#define LOCKSTEP_KV_CLUSTER_DEPARTURES_H_

#include "kv/cluster/catalog_follower.h"

namespace lockstep::system {

// Does that whenever this node leads one of the two. For shard 0, once there is a system group.
[[noreturn]] void ReleaseRemovedMembers(Fiber& fiber, CatalogFollower& follower,
                                        ranges::Partitions& partitions);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_DEPARTURES_H_
