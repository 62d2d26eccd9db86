#include "kv/partitions/restored_ranges.h"

#include <algorithm>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/node/backup/seed.h"
#include "kv/partitions/state/partition_machine.h"

namespace lockstep::ranges {
namespace {

constexpr limits::Tunable<size_t> kReassignedBytes{"ranges.reassign_page_bytes", size_t{1} << 20, 1,
                                                   1024};

struct Reassigned final {
  machine::GroupStore* rows = nullptr;
  PartitionState state;
  Span range = Span::None();
  std::vector<Span> supplied{};         // in key order
  std::vector<Tombstone> tombstones{};  // of `range`
  bool has_only_own_rows = true;
};

// Without a target, it deletes the rows.
absl::Status MoveSpan(Fiber& fiber, const Span& span, machine::GroupStore& source,
                      machine::GroupStore* target) {
  const Span bounds = RowsOfSpan(span);
  for (const machine::Column column : {kVersions, kRecords}) {
    for (std::string from = bounds.begin;;) {
      ASSIGN_OR_RETURN(std::vector<machine::Row> rows,
                       source.Snapshot()->ReadRows(fiber, column, from, kReassignedBytes()));
      std::erase_if(rows, [&](const machine::Row& row) { return !bounds.Contains(row.key); });
      if (rows.empty()) break;
      if (target != nullptr) {
        auto adding = target->Begin();
        for (const machine::Row& row : rows) adding->Put(column, row.key, row.value);
        RETURN_IF_ERROR(replica::CommitWaiting(fiber, *target, std::move(adding)));
      }
      auto removing = source.Begin();
      for (const machine::Row& row : rows) removing->Delete(column, row.key);
      RETURN_IF_ERROR(replica::CommitWaiting(fiber, source, std::move(removing)));
      from = rows.back().key + '\0';
    }
  }
  return absl::OkStatus();
}

absl::Status DropUnsupplied(Fiber& fiber, const Reassigned& one) {
  std::string from;
  for (const Span& span : one.supplied) {
    if (from != span.begin)
      RETURN_IF_ERROR(MoveSpan(fiber, {from, span.begin}, *one.rows, nullptr));
    if (span.end.empty()) return absl::OkStatus();
    from = span.end;
  }
  return MoveSpan(fiber, {from, ""}, *one.rows, nullptr);
}

absl::Status Supply(Fiber& fiber, const Span& span, const Reassigned& source, Reassigned& target) {
  for (Tombstone tombstone : source.state.tombstones.all()) {
    if (!tombstone.span.Overlaps(span)) continue;
    tombstone.span = tombstone.span.Intersection(span);
    target.tombstones.push_back(std::move(tombstone));
  }
  if (&source == &target) return absl::OkStatus();
  target.has_only_own_rows = false;
  Head& head = target.state.head;
  head.horizon = std::max(head.horizon, source.state.head.horizon);
  head.refused = std::max(head.refused, source.state.head.refused);
  return MoveSpan(fiber, span, *source.rows, target.rows);
}

absl::Status SaveRange(Fiber& fiber, Reassigned& one, Stamp now) {
  Descriptor& descriptor = one.state.descriptor;
  auto transaction = one.rows->Begin();
  transaction->Delete(machine::Column::kSystem, kTransferKey);
  if (one.range != descriptor.range || !one.has_only_own_rows) {
    descriptor.range = one.range;
    ++descriptor.epoch;
    descriptor.resized_at = one.state.head.time = one.state.head.changed = now;
    transaction->Put(machine::Column::kSystem, kDescriptorKey, EncodeDescriptor(descriptor));
    transaction->Put(machine::Column::kSystem, kHeadKey, EncodeHead(one.state.head));
    const auto view = one.rows->Snapshot();
    const auto open = view->NewIterator(kOpenRows);
    for (open->Seek(fiber, ""); open->Valid(); open->Next(fiber))
      transaction->Delete(kOpenRows, open->key());
    RETURN_IF_ERROR(open->status());
    Tombstones kept;
    for (const Tombstone& tombstone : one.tombstones) kept.Add(*transaction, tombstone);
  }
  return replica::CommitWaiting(fiber, *one.rows, std::move(transaction));
}

}  // namespace

absl::StatusOr<std::vector<Partition>> AssignRanges(
    Fiber& fiber, const std::map<GroupId, RestoredPartition>& partitions,
    const std::vector<CoveredSpan>& spans, Stamp now) {
  std::map<GroupId, Reassigned> all;
  for (const auto& [group, one] : partitions) {
    all[group].rows = one.rows;
    ASSIGN_OR_RETURN(all[group].state,
                     PartitionMachine(one.descriptor).StateOf(fiber, *one.rows->Snapshot()));
  }
  for (const CoveredSpan& one : spans) {
    if (one.state != CoveredSpan::State::kMissing) all.at(one.group).supplied.push_back(one.span);
  }
  for (const auto& [group, one] : all) RETURN_IF_ERROR(DropUnsupplied(fiber, one));
  GroupId owner;
  for (const CoveredSpan& one : spans) {
    Reassigned& source = all.at(one.group);
    if (source.range.is_empty()) {
      source.range = one.span;
      owner = one.group;
    }
    all.at(owner).range.end = one.span.end;
    if (one.state != CoveredSpan::State::kMissing)
      RETURN_IF_ERROR(Supply(fiber, one.span, source, all.at(owner)));
  }
  std::vector<Partition> assigned;
  for (auto& [group, one] : all) {
    RETURN_IF_ERROR(SaveRange(fiber, one, now));
    assigned.push_back({group, one.range, one.state.descriptor.epoch});
  }
  return assigned;
}

}  // namespace lockstep::ranges
