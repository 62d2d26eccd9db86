// What a node does for the partitions that it leads.
#ifndef LOCKSTEP_KV_PARTITIONS_UPKEEP_H_
#define LOCKSTEP_KV_PARTITIONS_UPKEEP_H_

#include <functional>

#include "kv/partitions/partitions.h"
#include "kv/partitions/settler.h"

namespace lockstep::ranges {

struct UpkeepPolicy final {
  // For how long the past can be read.
  std::function<Duration()> history;
  // The oldest stamp that must stay readable at `now`. May suspend.
  std::function<absl::StatusOr<Stamp>(Fiber&, Stamp now)> horizon;
  // The protocol version that the cluster has agreed on, or 0. May suspend.
  std::function<uint32_t(Fiber&)> agreed_version;
};

// Ends the transactions whose gateways have left them unfinished.
[[noreturn]] void SettleForgottenVotes(Fiber& fiber, Partitions& partitions, Settler& settler);

// Drops versions and records that are older than the history. A partition without new writes is
// not looked at.
[[noreturn]] void SweepOldRows(Fiber& fiber, Partitions& partitions, const UpkeepPolicy& policy);

// Turns range tombstones into deletions of single keys, which sweeps can drop.
[[noreturn]] void ExpandTombstones(Fiber& fiber, Partitions& partitions);

// A new partition begins at protocol 6. Returns when all have followed the cluster to protocol 7.
void UpgradePartitions(Fiber& fiber, Partitions& partitions, const UpkeepPolicy& policy);

// Of this node's replica; with the ids of so many votes at most. Suspends.
absl::StatusOr<internal::Facts> FactsOf(Fiber& fiber, Partitions& partitions,
                                        const Partition& partition, uint32_t votes_max = 0);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_UPKEEP_H_
