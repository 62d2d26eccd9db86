// Gives each partition of a backup one range again, and ends its split or merge.
#ifndef LOCKSTEP_KV_PARTITIONS_RESTORED_RANGES_H_
#define LOCKSTEP_KV_PARTITIONS_RESTORED_RANGES_H_

#include <map>
#include <vector>

#include "kv/partitions/coverage.h"
#include "kv/partitions/restored_partitions.h"

namespace lockstep::ranges {

// Leaves each partition with the rows of its spans, and returns all of them, including the spares.
// A span that does not touch its group's range goes to its left neighbor. `now` is the greatest
// stamp in use. Deterministic. Suspends. REQUIRES: ReconcilePartitions has run on all that supply a
// span.
absl::StatusOr<std::vector<Partition>> AssignRanges(
    Fiber& fiber, const std::map<GroupId, RestoredPartition>& partitions,
    const std::vector<CoveredSpan>& spans, Stamp now);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_RESTORED_RANGES_H_
