// The changes of one partition between two stamps.
//
// They always come from the versions. The journal only tells which keys to look at, so a page is
// valid on every replica, and after a split or merge.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_CHANGES_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_CHANGES_H_

#include <optional>
#include <set>
#include <string>

#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// Nothing: any key may have changed.
using ChangedKeys = std::optional<std::set<std::string>>;

// Also keeps the journal recording. REQUIRES: nothing has suspended since the view was taken.
absl::StatusOr<ChangedKeys> FindChangedKeys(PartitionState& state,
                                            const internal::Query::Read& read);

// One page, or TOO_OLD. `head` and `tombstones` are the view's. REQUIRES: the view has the range,
// and no lock in it up to the read's stamp. Suspends.
absl::Status ReadChanges(Fiber& fiber, const machine::StoreView& view, const Head& head,
                         const Tombstones& tombstones, const ChangedKeys& keys,
                         const internal::Query::Read& read, internal::Answer& answer);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_CHANGES_H_
