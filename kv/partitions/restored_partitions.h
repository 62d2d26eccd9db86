// Makes the partitions of a backup agree with each other. Each was copied at its own log index, so
// a transaction may be prepared in one, committed in the next and absent from a third.
#ifndef LOCKSTEP_KV_PARTITIONS_RESTORED_PARTITIONS_H_
#define LOCKSTEP_KV_PARTITIONS_RESTORED_PARTITIONS_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

struct RestoredPartition final {
  Descriptor descriptor;  // with which the partition was created
  machine::GroupStore* rows = nullptr;
  Stamp end = 0;  // of its last entry
};

struct RestoreCut final {
  // Transactions that committed after it are removed. Without it all are kept.
  std::optional<Stamp> stamp;
  // Whether every partition is known to have all of its entries up to the stamp.
  bool is_complete = false;
};

// Commits or aborts every open transaction, and applies the cut. Reports the transactions of which
// a participant is missing. Returns the greatest stamp that the partitions have used.
// Deterministic. OUT_OF_RANGE: the cut is older than the history. Suspends.
absl::StatusOr<Stamp> ReconcilePartitions(Fiber& fiber,
                                          const std::vector<RestoredPartition>& partitions,
                                          const RestoreCut& cut,
                                          const std::function<void(const std::string&)>& report);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_RESTORED_PARTITIONS_H_
