// All rows of a group, some at a time, as snapshots carry them.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_ROWS_H_
#define LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_ROWS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// Where the rows that are read next begin.
struct RowPlace final {
  size_t column = 0;
  std::string key;
};

// The rows from `place` on, about `bytes_max` bytes of them and all of one column, and moves
// `place` behind them. None: there are no more. Suspends.
absl::StatusOr<std::vector<wire::SnapshotRow>> ReadSnapshotRows(Fiber& fiber,
                                                                const machine::StoreView& view,
                                                                size_t bytes_max, RowPlace& place);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SNAPSHOTS_SNAPSHOT_ROWS_H_
