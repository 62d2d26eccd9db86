#include "framework/node/snapshots/snapshot_rows.h"

#include <cstdint>
#include <utility>

#include "framework/base/status_macros.h"

namespace lockstep::replica {

absl::StatusOr<std::vector<wire::SnapshotRow>> ReadSnapshotRows(Fiber& fiber,
                                                                const machine::StoreView& view,
                                                                size_t bytes_max, RowPlace& place) {
  std::vector<wire::SnapshotRow> rows;
  for (; place.column < machine::kColumnCount; ++place.column, place.key.clear()) {
    ASSIGN_OR_RETURN(
        std::vector<machine::Row> found,
        view.ReadRows(fiber, static_cast<machine::Column>(place.column), place.key, bytes_max));
    if (found.empty()) continue;
    for (machine::Row& row : found) {
      rows.push_back(
          {static_cast<uint8_t>(place.column), std::move(row.key), std::move(row.value)});
    }
    place.key = rows.back().key + '\0';
    break;
  }
  return rows;
}

}  // namespace lockstep::replica
