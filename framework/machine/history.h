// History: the line of entries that a state belongs to.
//
// A new cluster begins a history, and so does every restore and --force-new-cluster. Indexes, terms
// and counters repeat between histories, so whatever leaves the cluster needs the id beside them.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_HISTORY_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_HISTORY_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/base/bytes.h"
#include "framework/base/time.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

// In Column::kSystem.
inline constexpr std::string_view kHistoryRowKey = "history";

struct History final {
  // Random. 0 until the members have agreed on protocol version 8. A restored state has the id of
  // its backup until the new cluster's first command.
  uint64_t id = 0;
  uint64_t first_index = 0;  // of the entry that set the id
  WallTime first_time{};
  uint64_t restored_index = 0;          // of the last entry from a backup; 0: never restored
  uint64_t earlier_restored_index = 0;  // the same in the backup's history
  // An operator has asked that this copy send nothing to the outside world.
  bool holds_outbox = false;

  bool is_restored() const { return restored_index > 0; }
  // Whether `id` is this cluster's own. It does not change afterwards.
  bool has_begun() const { return first_index > restored_index; }
};

// For the groups in NodeOptions and for slots. A restore marks no other group.
inline absl::StatusOr<History> ReadHistory(Fiber& fiber, const StoreView& view) {
  const auto row = view.Get(fiber, Column::kSystem, kHistoryRowKey);
  if (!row.ok()) return row.status();
  if (!row->has_value()) return History();
  const std::string_view bytes = **row;
  if (bytes.size() != 6 * sizeof(uint64_t))
    return absl::DataLossError("the row of the history is malformed");
  const auto field = [&](size_t i) { return base::ReadBigEndian(bytes.substr(8 * i, 8)); };
  return History{field(0), field(1), {static_cast<int64_t>(field(2))},
                 field(3), field(4), field(5) != 0};
}

// Only for the framework.
inline void WriteHistory(const History& history, StoreTransaction& store) {
  std::string row;
  for (const uint64_t field :
       {history.id, history.first_index, static_cast<uint64_t>(history.first_time.ns),
        history.restored_index, history.earlier_restored_index,
        static_cast<uint64_t>(history.holds_outbox)}) {
    row += base::BigEndian64(field);
  }
  store.Put(Column::kSystem, kHistoryRowKey, row);
}

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_HISTORY_H_
