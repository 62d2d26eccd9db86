// Turns range tombstones into deletions of single keys. No read can tell the difference.
#ifndef LOCKSTEP_RANGES_STATE_EXPANSION_H_
#define LOCKSTEP_RANGES_STATE_EXPANSION_H_

#include "absl/status/status.h"
#include "ranges/proto/messages.h"
#include "ranges/state/partition_state.h"

namespace lockstep::ranges {

// One bounded step. The result is MORE while a committed tombstone is left. Suspends.
absl::Status ApplyExpand(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store,
                         internal::Result& result);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_RANGES_STATE_EXPANSION_H_
