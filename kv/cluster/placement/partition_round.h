// What the catalog adds to a round of the planner. Pure functions.
#ifndef LOCKSTEP_KV_CLUSTER_PLACEMENT_PARTITION_ROUND_H_
#define LOCKSTEP_KV_CLUSTER_PLACEMENT_PARTITION_ROUND_H_

#include "framework/placement/round.h"
#include "kv/cluster/catalog.h"

namespace lockstep::system {

planner::Policy PolicyOf(const Catalog& catalog, const replica::MemberList& members);
// As GroupSet::Refine. REQUIRES: the round's view has Catalog::PartitionsAndSpares, in that order.
void RefineRound(const Catalog& catalog, const placement::Survey& survey,
                 const replica::MemberList& members, placement::Round& round);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PLACEMENT_PARTITION_ROUND_H_
