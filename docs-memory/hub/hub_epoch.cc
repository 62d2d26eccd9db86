#include "docs-memory/hub/hub_epoch.h"

#include <string>

#include "framework/base/status_macros.h"
#include "framework/machine/history.h"

namespace lockstep::docs {
namespace {

constexpr std::string_view kEpochStartKey = "H";

std::string FormerEpochKey(uint64_t epoch) { return "E" + BigEndian64(epoch); }

}  // namespace

absl::Status RememberHubEpoch(Fiber& fiber, machine::StoreTransaction& rows) {
  ASSIGN_OR_RETURN(const auto row, rows.Get(fiber, machine::Column::kPrimary, kHubKey));
  if (!row) return absl::OkStatus();
  ASSIGN_OR_RETURN(const machine::History history, machine::ReadHistory(fiber, rows));
  // Clients have seen the second if that history began with a restore too.
  for (const uint64_t epoch : {FromBigEndian(*row), FromBigEndian(*row) ^ (history.id >> 1)})
    rows.Put(machine::Column::kPrimary, FormerEpochKey(epoch), "");
  return absl::OkStatus();
}

absl::StatusOr<bool> IsFormerHubEpoch(Fiber& fiber, const machine::StoreView& view,
                                      uint64_t epoch) {
  ASSIGN_OR_RETURN(const auto row,
                   view.Get(fiber, machine::Column::kPrimary, FormerEpochKey(epoch)));
  return row.has_value();
}

absl::Status NoteEpochStart(Fiber& fiber, machine::StoreTransaction& rows, uint64_t epoch,
                            int64_t now_ms) {
  ASSIGN_OR_RETURN(const auto row, rows.Get(fiber, machine::Column::kPrimary, kEpochStartKey));
  if (!row || !row->ends_with(BigEndian64(epoch))) {
    rows.Put(machine::Column::kPrimary, kEpochStartKey,
             BigEndian64(static_cast<uint64_t>(now_ms)) + BigEndian64(epoch));
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ReadEpochStart(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, kEpochStartKey));
  return row ? FromBigEndian(row->substr(0, 8)) : 0;
}

}  // namespace lockstep::docs
