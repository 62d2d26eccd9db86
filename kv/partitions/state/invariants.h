// What holds for the rows of every partition.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_INVARIANTS_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_INVARIANTS_H_

#include "absl/status/status.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// `state` was loaded from the view. INTERNAL says what is impossible. Suspends.
absl::Status CheckPartition(Fiber& fiber, const PartitionState& state,
                            const machine::StoreView& view);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_INVARIANTS_H_
