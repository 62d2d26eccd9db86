// How a partition takes part in ending a transaction. Both commands may be repeated by anybody.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_SETTLEMENT_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_SETTLEMENT_H_

#include "absl/status/status.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// VOTED or COMMITTED, with stamp and anchors.
void Describe(const Vote& vote, internal::Result& result);

// A status means that the store has failed. Both suspend.
absl::Status ApplySettle(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                         const internal::Settle& settle, internal::Result& result);
absl::Status ApplyConclude(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                           const internal::Conclude& conclude, internal::Result& result);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_SETTLEMENT_H_
