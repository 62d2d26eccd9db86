// Reads of one partition at a stamp.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_READING_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_READING_H_

#include "absl/status/status.h"
#include "kv/partitions/proto/messages.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// Answers with the rows, or with a lock whose transaction may commit at or before the stamp.
// REQUIRES: nothing has suspended since the view was taken. Suspends.
absl::Status ReadRows(Fiber& fiber, PartitionState& state, const machine::StoreView& view,
                      const internal::Query_Read& read, internal::Answer& answer);
// Looks for a key that was written after the read stamp, in one page of the range. Ignores locks.
// The same requirement. Suspends.
absl::Status ValidateRange(Fiber& fiber, PartitionState& state, const machine::StoreView& view,
                           const internal::Query_Validate& validate, internal::Answer& answer);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_READING_H_
