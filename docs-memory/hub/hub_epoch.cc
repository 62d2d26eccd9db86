#include "docs-memory/hub/hub_epoch.h"

#include <string>

#include "framework/base/status_macros.h"
#include "framework/machine/history.h"

namespace lockstep::docs {
namespace {

constexpr std::string_view kEpochStartKey = "H";

std::string FormerEpochKey(uint64_t epoch) { return "E" + BigEndian64(epoch); }

absl::StatusOr<bool> HasFormerEpoch(Fiber& fiber, const machine::StoreView& view) {
  const auto row = view.NewIterator(machine::Column::kPrimary);
  row->Seek(fiber, FormerEpochKey(0));
  RETURN_IF_ERROR(row->status());
  return row->Valid() && row->key() <= FormerEpochKey(UINT64_MAX);
}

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

absl::StatusOr<bool> FollowsRestore(Fiber& fiber, const machine::StoreView& view, uint64_t epoch) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, kEpochStartKey));
  if (!row) return HasFormerEpoch(fiber, view);
  return *row != BigEndian64(0) + BigEndian64(epoch);
}

absl::Status NoteEpochStart(Fiber& fiber, machine::StoreTransaction& rows, uint64_t epoch,
                            int64_t now_ms) {
  ASSIGN_OR_RETURN(const auto row, rows.Get(fiber, machine::Column::kPrimary, kEpochStartKey));
  if (row && row->ends_with(BigEndian64(epoch))) return absl::OkStatus();
  ASSIGN_OR_RETURN(const bool is_restored, FollowsRestore(fiber, rows, epoch));
  const uint64_t start_ms = is_restored ? static_cast<uint64_t>(now_ms) : 0;
  rows.Put(machine::Column::kPrimary, kEpochStartKey, BigEndian64(start_ms) + BigEndian64(epoch));
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ReadEpochStart(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kPrimary, kEpochStartKey));
  return row ? FromBigEndian(row->substr(0, 8)) : 0;
}

}  // namespace lockstep::docs
