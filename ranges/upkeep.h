// What a node does for the partitions that it leads. Neither function returns.
#ifndef LOCKSTEP_RANGES_UPKEEP_H_
#define LOCKSTEP_RANGES_UPKEEP_H_

#include <functional>

#include "ranges/partitions.h"
#include "ranges/settler.h"

namespace lockstep::ranges {

// Ends the transactions whose gateways have left them unfinished.
[[noreturn]] void SettleForgottenVotes(Fiber& fiber, Partitions& partitions, Settler& settler,
                                       const PartitionMap& map);

// Drops versions and records that are older than the history. A partition without new writes is
// not looked at.
[[noreturn]] void SweepOldRows(Fiber& fiber, Partitions& partitions, const PartitionMap& map,
                               const std::function<Duration()>& history);

// Of this node's replica; with the ids of so many votes at most. Suspends.
absl::StatusOr<internal::Facts> FactsOf(Fiber& fiber, Partitions& partitions,
                                        const Partition& partition, uint32_t votes_max = 0);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_RANGES_UPKEEP_H_
