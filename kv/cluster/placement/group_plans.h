// The catalog's groups, as a census needs them.
#ifndef LOCKSTEP_KV_CLUSTER_PLACEMENT_GROUP_PLANS_H_
#define LOCKSTEP_KV_CLUSTER_PLACEMENT_GROUP_PLANS_H_

#include <vector>

#include "framework/node/safety/census.h"
#include "kv/cluster/catalog_follower.h"

namespace lockstep::system {

// For GroupManager::ListGroups. UNAVAILABLE: the newest catalog cannot be read. Suspends.
absl::Status AppendGroupPlans(Fiber& fiber, CatalogFollower& follower, MonoTime deadline,
                              std::vector<replica::GroupPlan>& plans);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PLACEMENT_GROUP_PLANS_H_
