#include "kv/partitions/state/transfer.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/partitions/state/mutants.h"

namespace lockstep::ranges {
namespace {

using internal::TransferState;
using internal::TransferStep;

constexpr limits::Tunable<size_t> kDroppedBytes{"ranges.drop_page_bytes", size_t{256} << 10, 128,
                                                4096};
constexpr Duration kFreezeMax = Seconds(5);

bool Precedes(const Span& left, const Span& right) {
  return !left.end.empty() && left.end == right.begin;
}

// A step that does not fit the range cancels its transfer.
void BeginTransfer(PartitionState& state, const TransferStep& step) {
  const Span& own = state.descriptor.range;
  const Span span = Span::Of(step.span());
  TransferState& transfer = state.transfer = TransferState();
  transfer.set_id(step.id());
  span.CopyTo(*transfer.mutable_span());
  if (span.is_empty()) return;
  if (step.kind() == TransferStep::BEGIN_EXPORT && own.Covers(span) &&
      (own.begin == span.begin || own.end == span.end)) {
    transfer.set_phase(TransferState::EXPORTING);
  }
  if (step.kind() == TransferStep::BEGIN_IMPORT &&
      (own.is_empty() || Precedes(own, span) || Precedes(span, own))) {
    transfer.set_phase(TransferState::IMPORTING);
  }
}

void Resize(PartitionState& state, machine::StoreTransaction& store, Span range) {
  state.descriptor.range = std::move(range);
  ++state.descriptor.epoch;
  state.descriptor.resized_at = state.head.time;
  store.Put(machine::Column::kSystem, kDescriptorKey, EncodeDescriptor(state.descriptor));
  state.optimistic_locks.Break(store, [](const Span&) { return true; });
  state.deleted_runs = {};
}

bool MayRelease(const PartitionState& state, Stamp copied_until) {
  const Span span = Span::Of(state.transfer.span());
  return (state.votes.unfinished().empty() || mutant::Enabled(mutant::kM530ReleasedWithVotes)) &&
         (state.head.changed <= copied_until ||
          mutant::Enabled(mutant::kM535ReleasedBeforeCopied)) &&
         std::ranges::none_of(state.tombstones.all(),
                              [&](const Tombstone& one) { return one.span.Overlaps(span); });
}

void ApplyToSource(PartitionState& state, machine::StoreTransaction& store,
                   const TransferStep& step) {
  TransferState& transfer = state.transfer;
  if (step.kind() == TransferStep::CANCEL) transfer.set_phase(TransferState::CANCELLED);
  if (step.kind() == TransferStep::FREEZE) {
    const Stamp until =
        state.head.time + std::clamp<int64_t>(step.freeze_ns(), 0, kFreezeMax.count());
    transfer.set_frozen_until(std::max(until, transfer.frozen_until()));
  }
  if (step.kind() != TransferStep::RELEASE || !MayRelease(state, step.copied_until())) return;
  transfer.set_phase(TransferState::RELEASED);
  transfer.set_horizon(state.head.horizon);
  transfer.set_refused(state.head.refused);
  transfer.set_repaired_at(state.descriptor.repaired_at);
  transfer.set_has_leftover(true);
  const Span span = Span::Of(transfer.span());
  const Span& own = state.descriptor.range;
  if (span == own) return Resize(state, store, Span::None());
  Resize(state, store,
         span.begin == own.begin ? Span{span.end, own.end} : Span{own.begin, span.begin});
}

bool IsImportable(const PartitionState& state, const Span& span, const internal::StoredRow& row) {
  const absl::StatusOr<RowPlace> place = SplitRowKey(row.key());
  if (!place.ok()) return false;
  if (!span.Contains(place->key) && !mutant::Enabled(mutant::kM534ExportsBothHalves)) return false;
  if (row.is_open()) return PartitionState().LoadOpenRow(row.key(), row.value()).ok();
  if (row.is_record()) return row.value().size() == sizeof(Stamp);
  const absl::StatusOr<Version> version = DecodeVersion(place->suffix, row.value());
  return version.ok() && version->stamp <= state.head.time &&
         version->stamp >= StampOfId(version->id);
}

// Returns false for a malformed step.
bool ApplyToTarget(PartitionState& state, machine::StoreTransaction& store,
                   const TransferStep& step) {
  TransferState& transfer = state.transfer;
  Head& head = state.head;
  const Span span = Span::Of(transfer.span());
  if (step.kind() == TransferStep::CANCEL) {
    transfer.set_phase(TransferState::CANCELLED);
    transfer.set_has_leftover(true);
  } else if (step.kind() == TransferStep::IMPORT) {
    head.changed = head.time;
    for (const internal::StoredRow& row : step.rows()) {
      if (!IsImportable(state, span, row)) return false;
      if (row.is_open()) {
        store.Put(machine::Column::kSystem, std::string(kImportedPrefix) + row.key(), row.value());
      } else {
        store.Put(row.is_record() ? kRecords : kVersions, row.key(), row.value());
      }
    }
  } else if (step.kind() == TransferStep::ACTIVATE) {
    transfer.set_phase(TransferState::ACTIVATED);
    head.changed = head.time;
    head.horizon = std::max(head.horizon, step.horizon());
    head.refused = std::max(head.refused, step.refused());
    state.descriptor.repaired_at = std::max(state.descriptor.repaired_at, step.repaired_at());
    Span range = span;
    if (const Span& own = state.descriptor.range; !own.is_empty()) {
      range = Precedes(own, span) ? Span{own.begin, span.end} : Span{span.begin, own.end};
    }
    Resize(state, store, std::move(range));
  }
  return true;
}

// Locks and votes are only valid together, so they take effect when the import ends.
absl::Status EndImportOfOpenRows(Fiber& fiber, PartitionState& state,
                                 machine::StoreTransaction& store) {
  std::vector<machine::Row> imported;
  const std::unique_ptr<machine::Iterator> rows = store.NewIterator(machine::Column::kSystem);
  for (rows->Seek(fiber, kImportedPrefix);
       rows->Valid() && rows->key().starts_with(kImportedPrefix); rows->Next(fiber))
    imported.push_back({std::string(rows->key()), std::string(rows->value())});
  RETURN_IF_ERROR(rows->status());
  for (const machine::Row& row : imported) {
    store.Delete(machine::Column::kSystem, row.key);
    if (state.transfer.phase() != TransferState::ACTIVATED) continue;
    const std::string key = row.key.substr(kImportedPrefix.size());
    store.Put(kOpenRows, key, row.value);
    RETURN_IF_ERROR(state.LoadOpenRow(key, row.value));
    state.tombstones_changed_at = state.head.index;
  }
  return absl::OkStatus();
}

absl::Status DropLeftover(Fiber& fiber, PartitionState& state, machine::StoreTransaction& store) {
  const Span bounds = RowsOfSpan(
      mutant::Enabled(mutant::kM533DropsBothHalves) ? Span() : Span::Of(state.transfer.span()));
  internal::StoredRow& from = *state.transfer.mutable_drop_from();
  const machine::Column column = from.is_record() ? kRecords : kVersions;
  const std::unique_ptr<machine::Iterator> rows = store.NewIterator(column);
  const uint64_t bytes_end = state.swept_bytes + kDroppedBytes();
  for (rows->Seek(fiber, std::max(from.key(), bounds.begin));
       rows->Valid() && bounds.Contains(rows->key()); rows->Next(fiber)) {
    from.set_key(std::string(rows->key()));
    if (state.swept_bytes >= bytes_end) return absl::OkStatus();
    state.swept_bytes += rows->key().size() + rows->value().size();
    store.Delete(column, from.key());
  }
  state.transfer.set_has_leftover(!from.is_record());
  from.set_is_record(true);
  from.clear_key();
  return rows->status();
}

}  // namespace

bool HasForeignRows(const TransferState& transfer) {
  return transfer.has_leftover() || transfer.phase() == TransferState::IMPORTING;
}

absl::Status ApplyTransferStep(Fiber& fiber, PartitionState& state,
                               machine::StoreTransaction& store, const TransferStep& step,
                               internal::Result& result) {
  const TransferState& transfer = state.transfer;
  if (step.id() != transfer.id()) {
    if (step.id() > transfer.id() && !state.is_exporting() && !HasForeignRows(transfer))
      BeginTransfer(state, step);
  } else if (state.is_exporting()) {
    ApplyToSource(state, store, step);
  } else if (transfer.phase() == TransferState::IMPORTING) {
    if (!ApplyToTarget(state, store, step)) return absl::OkStatus();
    if (transfer.phase() != TransferState::IMPORTING)
      RETURN_IF_ERROR(EndImportOfOpenRows(fiber, state, store));
  } else if (step.kind() == TransferStep::DROP && transfer.has_leftover()) {
    RETURN_IF_ERROR(DropLeftover(fiber, state, store));
  }
  store.Put(machine::Column::kSystem, kTransferKey, transfer.SerializeAsString());
  result.set_code(transfer.has_leftover() ? internal::Result::MORE : internal::Result::DONE);
  result.set_stamp(state.head.time);
  result.set_epoch(state.descriptor.epoch);
  state.descriptor.range.CopyTo(*result.mutable_range());
  *result.mutable_transfer() = transfer;
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
