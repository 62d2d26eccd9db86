#include "framework/replica/row_segments.h"

#include <optional>

#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/members/member_codec.h"
#include "framework/replica/marks.h"
#include "framework/replica/mutants.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

constexpr uint8_t kSegmentsVersion = 1;
constexpr int kGenerationBits = 32;

// Behind the ids of all groups that have segments.
GroupId PrefixOf(GroupId group, uint64_t generation) {
  return GroupId(uint64_t{1} << 63 | group.value() << kGenerationBits | generation);
}

// Reads the table, and has the store use its prefix.
absl::StatusOr<RowSegmentTable> FollowSegments(Fiber& fiber, machine::GroupStore& store) {
  ASSIGN_OR_RETURN(const auto row,
                   store.Snapshot()->Get(fiber, machine::Column::kSystem, kSegmentsKey));
  if (!row) return RowSegmentTable();
  ASSIGN_OR_RETURN(RowSegmentTable table, DecodeSegments(*row));
  if (!table.segments.empty()) RETURN_IF_ERROR(store.SetRowPrefix(table.segments.front().prefix));
  return table;
}

}  // namespace

std::string EncodeSegments(const RowSegmentTable& table) {
  MemberWriter out;
  out.U8(kSegmentsVersion);
  out.U64(table.generation);
  out.List(table.segments, [&](const RowSegment& segment) {
    out.String(segment.from);
    out.U64(segment.prefix.value());
  });
  out.List(table.dead, [&](GroupId prefix) { out.U64(prefix.value()); });
  return out.Take();
}

absl::StatusOr<RowSegmentTable> DecodeSegments(std::string_view bytes) {
  MemberReader in(bytes);
  RowSegmentTable table;
  const uint8_t version = in.U8();
  table.generation = in.U64();
  in.List([&] {
    std::string from = in.String();
    table.segments.push_back({std::move(from), GroupId(in.U64())});
  });
  in.List([&] { table.dead.emplace_back(in.U64()); });
  if (version != kSegmentsVersion || !in.done() || table.segments.size() > 1) {
    return absl::DataLossError("a malformed row of segments");
  }
  return table;
}

absl::StatusOr<std::unique_ptr<machine::GroupStore>> OpenGroupRows(Fiber& fiber,
                                                                   machine::OrderedStore& store,
                                                                   GroupId group) {
  std::unique_ptr<machine::GroupStore> rows = store.Group(group);
  RETURN_IF_ERROR(FollowSegments(fiber, *rows).status());
  return rows;
}

RowSegments::RowSegments(GroupId group, machine::OrderedStore& whole, machine::GroupStore& store,
                         Commit commit)
    : group_(group), whole_(whole), store_(store), commit_(std::move(commit)) {
  CHECK_LT(group.value(), uint64_t{1} << (63 - kGenerationBits));
}

absl::Status RowSegments::Open(Fiber& fiber) {
  ASSIGN_OR_RETURN(table_, FollowSegments(fiber, store_));
  if (table_.segments.empty()) return Replace(fiber, nullptr, {});
  return ClearDead(fiber);
}

absl::Status RowSegments::Replace(Fiber& fiber, SnapshotReader* reader,
                                  const raft::SnapshotMeta& meta) {
  const bool reuses = mutant::Enabled(mutant::kM458SnapshotOverOldRows) && table_.generation > 0;
  const GroupId fresh = PrefixOf(group_, reuses ? table_.generation : ++table_.generation);
  std::vector<wire::SnapshotRow> own_rows;
  if (reader != nullptr) {
    // Dead until it is complete, so that the next start clears what a crash leaves.
    if (!reuses) table_.dead.push_back(fresh);
    RETURN_IF_ERROR(Save(fiber, store_.Begin()));
    ASSIGN_OR_RETURN(own_rows, WriteRows(fiber, *reader, fresh));
    std::erase(table_.dead, fresh);
    marks::Reach(kMarkSnapshotInFreshPrefix);
  }
  std::unique_ptr<machine::StoreTransaction> change = store_.Begin();
  change->DeleteRange(machine::Column::kSystem, "", "\xff");
  for (const wire::SnapshotRow& row : own_rows) {
    change->Put(machine::Column::kSystem, row.key, row.value);
  }
  if (reader != nullptr) {
    change->Put(machine::Column::kSystem, kAppliedKey, wire::EncodeSnapshotMeta(meta));
  }
  for (const RowSegment& old : table_.segments) {
    if (old.prefix != fresh) table_.dead.push_back(old.prefix);
  }
  table_.segments = {{"", fresh}};
  // This replaces the sender's table too, which came with the snapshot.
  RETURN_IF_ERROR(Save(fiber, std::move(change)));
  RETURN_IF_ERROR(store_.SetRowPrefix(fresh));
  return ClearDead(fiber);
}

absl::StatusOr<std::vector<wire::SnapshotRow>> RowSegments::WriteRows(Fiber& fiber,
                                                                      SnapshotReader& reader,
                                                                      GroupId prefix) {
  const std::unique_ptr<machine::GroupStore> rows = whole_.Group(prefix);
  std::vector<wire::SnapshotRow> own_rows;
  for (;;) {
    ASSIGN_OR_RETURN(std::optional<wire::SnapshotChunk> chunk, reader.ReadChunk(fiber));
    if (!chunk) return own_rows;
    std::unique_ptr<machine::StoreTransaction> transaction = rows->Begin();
    for (wire::SnapshotRow& row : chunk->rows) {
      const auto column = static_cast<machine::Column>(row.column);
      if (column == machine::Column::kSystem) {
        own_rows.push_back(std::move(row));
      } else {
        transaction->Put(column, row.key, row.value);
      }
    }
    RETURN_IF_ERROR(commit_(fiber, *rows, std::move(transaction)));
  }
}

absl::Status RowSegments::Save(Fiber& fiber,
                               std::unique_ptr<machine::StoreTransaction> transaction) {
  if (base::AreCostlyChecksOn()) {
    CHECK_EQ(table_.segments.size(), 1U);
    for (const GroupId dead : table_.dead)
      CHECK_NE(dead, table_.segments.front().prefix) << "live rows are about to be cleared";
  }
  transaction->Put(machine::Column::kSystem, kSegmentsKey, EncodeSegments(table_));
  return commit_(fiber, store_, std::move(transaction));
}

absl::Status RowSegments::ClearDead(Fiber& fiber) {
  if (table_.dead.empty()) return absl::OkStatus();
  for (const GroupId prefix : table_.dead) RETURN_IF_ERROR(whole_.Group(prefix)->Clear(fiber));
  table_.dead.clear();
  return Save(fiber, store_.Begin());
}

}  // namespace lockstep::replica
