// Decides which copy of a partition supplies which keys. The copies of a backup are from different
// moments, so around a split or merge two of them may have a key, or none.
#ifndef LOCKSTEP_KV_PARTITIONS_COVERAGE_H_
#define LOCKSTEP_KV_PARTITIONS_COVERAGE_H_

#include <string>
#include <string_view>
#include <vector>

#include "kv/partitions/partition_map.h"
#include "kv/partitions/state/partition_state.h"

namespace lockstep::ranges {

struct PartitionCopy final {
  GroupId group;
  Descriptor descriptor;
  internal::TransferState transfer{};
  Stamp horizon = 0;
  Stamp oldest_open = kNewest;  // the smallest stamp in the id of an unresolved vote
  // False if the replica did not follow its group, and so may lag by any amount.
  bool is_current = true;
};

// `first`: the descriptor with which the partition was created. Suspends.
absl::StatusOr<PartitionCopy> ReadCopy(Fiber& fiber, GroupId group, const Descriptor& first,
                                       const machine::StoreView& view);
// For another node; without `is_current`.
std::string EncodeCopy(const PartitionCopy& copy);
absl::StatusOr<PartitionCopy> DecodeCopy(GroupId group, std::string_view bytes);

struct CoveredSpan final {
  enum class State : uint8_t { kCurrent, kOutdated, kMissing };

  Span span;
  State state = State::kMissing;
  GroupId group;   // whose copy has the rows; for kMissing, as `listed`
  GroupId listed;  // that has the span in the map
};

// Returns spans that tile the map's keys, in key order. The last known owner of a key supplies it,
// and a transfer whose target was not activated is rolled back. `is_complete`: all copies have
// every entry up to the backup's stamp. REQUIRES: the map's partitions tile, in key order.
std::vector<CoveredSpan> Cover(const std::vector<Partition>& map,
                               const std::vector<PartitionCopy>& copies, bool is_complete);

// UNAVAILABLE unless the copies, which are complete up to the stamp, restore every key as of then.
absl::Status CheckCoverage(const std::vector<Partition>& map,
                           const std::vector<PartitionCopy>& copies, Stamp stamp);

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_COVERAGE_H_
