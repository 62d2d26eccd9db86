// OpenRowFilter: chooses the locks, votes and range tombstones that a repair carries over.
#ifndef LOCKSTEP_KV_CLUSTER_REPAIR_OPEN_ROWS_H_
#define LOCKSTEP_KV_CLUSTER_REPAIR_OPEN_ROWS_H_

#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::system {

// Used for one new partition, whose rows may come from several old ones.
class OpenRowFilter final {
 public:
  // `rows`: the whole open column of one old partition. Returns what the keys of `span` need of it.
  // A transaction is kept if its vote is at one of these keys, and is its first vote in this
  // filter. Otherwise its locks go, and `complete_until` is lowered to before it. DATA_LOSS: a row
  // is malformed.
  absl::StatusOr<std::vector<ranges::internal::StoredRow>> Keep(
      const std::vector<ranges::internal::StoredRow>& rows, const ranges::Span& span,
      ranges::Stamp& complete_until);

 private:
  std::set<std::string> voted_;  // ids
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_REPAIR_OPEN_ROWS_H_
