// Turns range tombstones into deletions of single keys. No read can tell the difference.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_EXPANSION_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_EXPANSION_H_

#include "absl/status/status.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// One bounded step. The result is MORE while a committed tombstone is left. Suspends.
absl::Status ApplyExpand(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                         internal::Result& result);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_EXPANSION_H_
