// A transfer hands a span of keys from one partition to another. It is a split if the target has no
// keys, and a merge if the source keeps none.
//
//   source: BEGIN_EXPORT          FREEZE, RELEASE           DROP
//   target: BEGIN_IMPORT, IMPORT                  ACTIVATE
//
// A repair (kv/cluster/repair) has only the target's steps, and imports the open rows too.
//
// The source's log decides: it has either the release or a cancellation. The release succeeds only
// if the target has every row, and no transaction is unfinished. Freezing merely lets that happen.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_TRANSFER_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_TRANSFER_H_

#include "absl/status/status.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// The result has the state afterwards; MORE means that leftover rows remain. Suspends.
absl::Status ApplyTransferStep(Fiber& fiber, PartitionState& state,
                               machine::StoreTransaction& store, const internal::TransferStep& step,
                               internal::Result& result);

// Whether the transfer's span may have rows although it is outside the range.
bool HasForeignRows(const internal::TransferState& transfer);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_TRANSFER_H_
