// What a partition does with its part of a transaction.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_PART_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_PART_H_

#include "absl/status/status.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// Checks the part at state.head.time. The only part of a transaction is then committed; one of
// several takes its locks and votes. A part that is refused changes no key. A status means that the
// store has failed. Suspends.
absl::Status ApplyPart(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                       internal::Part& part, internal::Result& result);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_PART_H_
