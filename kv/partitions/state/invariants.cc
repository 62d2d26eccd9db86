#include "kv/partitions/state/invariants.h"

#include "framework/base/status_macros.h"
#include "kv/partitions/state/transfer.h"

namespace lockstep::ranges {
namespace {

absl::Status CheckColumn(Fiber& fiber, const PartitionState& state, const machine::StoreView& view,
                         machine::Column column) {
  const std::unique_ptr<machine::Iterator> rows = view.NewIterator(column);
  for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(rows->key()));
    const bool is_in_transfer = column != kOpenRows && HasForeignRows(state.transfer) &&
                                Span::Of(state.transfer.span()).Contains(place.key);
    if (!state.descriptor.range.Contains(place.key) && !is_in_transfer) {
      return absl::InternalError("a row of " + Shown(place.key) + " is outside the partition");
    }
    if (column != kVersions) continue;
    ASSIGN_OR_RETURN(const Version version, DecodeVersion(place.suffix, rows->value()));
    if (version.stamp > state.head.changed || version.stamp < StampOfId(version.id)) {
      return absl::InternalError("a version of " + Shown(place.key) + " has an impossible stamp");
    }
  }
  return rows->status();
}

}  // namespace

absl::Status CheckPartition(Fiber& fiber, const PartitionState& state,
                            const machine::StoreView& view) {
  for (const std::string& id : state.locks.holders()) {
    const Vote* vote = state.votes.Find(id);
    if (vote == nullptr || vote->is_committed)
      return absl::InternalError("a lock has no open vote");
  }
  for (const Tombstone& one : state.tombstones.all()) {
    const Vote* vote = state.votes.Find(one.id);
    if (one.is_committed == (vote != nullptr && !vote->is_committed)) {
      return absl::InternalError("a range tombstone contradicts its vote");
    }
  }
  for (const machine::Column column : {kVersions, kOpenRows, kRecords}) {
    RETURN_IF_ERROR(CheckColumn(fiber, state, view, column));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
