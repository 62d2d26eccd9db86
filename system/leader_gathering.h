// Leader gathering: the node that leads the clock also leads the partitions.
//
// The parts of a transaction then share their messages and data syncs. Every node applies every
// write anyway, and the loss of the clock's node pauses all partitions anyway.
#ifndef LOCKSTEP_SYSTEM_LEADER_GATHERING_H_
#define LOCKSTEP_SYSTEM_LEADER_GATHERING_H_

#include "system/catalog_follower.h"

namespace lockstep::system {

// Prefers this node's replicas while it leads the system group; Raft's priorities do the rest.
// `by_default`: unless kGatherLeadersSetting says. For shard 0, once there is a system group.
[[noreturn]] void GatherLeaders(Fiber& fiber, CatalogFollower& follower, bool by_default);

}  // namespace lockstep::system

#endif  // LOCKSTEP_SYSTEM_LEADER_GATHERING_H_
