// The queries with which a transfer reads the rows of its source. Both suspend.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_EXPORT_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_EXPORT_H_

#include "absl/status/status.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

// Answers TOO_OLD if the view ends before `until`.
absl::Status ExportPage(Fiber& fiber, const machine::StoreView& view,
                        const internal::Query::Export& page, internal::Answer& answer);

absl::Status ExportWritten(Fiber& fiber, PartitionState& state, const machine::StoreView& view,
                           const internal::Query::Written& written, internal::Answer& answer);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_EXPORT_H_
