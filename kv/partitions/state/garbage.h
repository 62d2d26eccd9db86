// Old versions and records: the leader looks for them beside the log, and a Sweep names them.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_GARBAGE_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_GARBAGE_H_

#include "absl/status/status.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// The history lasts so many lifetimes of a transaction at least. A refusal then outlives every part
// that it must refuse.
inline constexpr int kLifetimesKept = 2;

// Looks at a bounded number of rows. Suspends.
absl::Status FindGarbage(Fiber& fiber, const machine::StoreView& view,
                         const internal::Query_Garbage& search, internal::Answer& answer);

// Raises the horizon and drops a bounded number of rows; checks each of them again. Suspends.
absl::Status ApplySweep(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                        const internal::Sweep& sweep, internal::Result& result);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_GARBAGE_H_
