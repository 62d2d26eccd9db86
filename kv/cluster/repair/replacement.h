// The change of the catalog with which a repair begins.
#ifndef LOCKSTEP_KV_CLUSTER_REPAIR_REPLACEMENT_H_
#define LOCKSTEP_KV_CLUSTER_REPAIR_REPLACEMENT_H_

#include "kv/cluster/placement/layout_change.h"
#include "kv/cluster/repair/diagnosis.h"

namespace lockstep::system {

// Null if `group` is not the source of a repair.
const TransferRow* FindRepair(const Catalog& catalog, GroupId group);
bool IsTargetOfRepair(const Catalog& catalog, GroupId group);

// Gives the keys of `lost` to a new, empty partition, and notes the repair in a transfer row. A
// split or merge ends on its healthy side. A partition without keys is only retired. If the repair
// has begun already, it gets a new attempt. `connected`: the nodes that may take a replica.
// FAILED_PRECONDITION: the partition is not lost. Suspends.
absl::Status PlanReplacement(Fiber& fiber, ranges::Partitions& partitions, GroupId lost,
                             const std::vector<NodeId>& connected, LayoutChange& change);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_REPAIR_REPLACEMENT_H_
