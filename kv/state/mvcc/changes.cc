#include "kv/state/mvcc/changes.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/marks.h"
#include "kv/state/mvcc/keyspace.h"
#include "kv/state/mvcc/value_reader.h"
#include "kv/state/tunables.h"

namespace lockstep::kv {
namespace {

// The format of a block needs two revisions.
constexpr limits::Tunable<size_t> kInlineVersions{"kv.inline_versions", kOlderMax, 2, 4};

using machine::Column;

// Keys deleted between two looks at the range, so that a large range needs little memory.
constexpr limits::Tunable<size_t> kDeleteChunk{"kv.delete_chunk_keys", 256, 1, 4};
constexpr limits::Tunable<size_t> kDeleteChunkBytes{"kv.delete_chunk_bytes", size_t{2} << 20, 1,
                                                    256};

struct FoundKey final {
  std::string key;
  std::string newest;  // encoded
};

}  // namespace

Revision Changes::NextRevision() {
  if (count_ == 0) head_.revision = head_.gap.Successor(base_revision_);
  CHECK_EQ(head_.revision, head_.gap.Successor(base_revision_));
  const Revision revision{head_.revision, count_++};
  if (count_ > 1) return revision;
  // The time goes back after the clocks were corrected, or on the hosts of a restored cluster.
  if (head_.time_ms == 0 || time_ms_ < head_.time_ms)
    head_.timed_from = time_ms_ == 0 ? 0 : head_.revision;
  head_.time_ms = time_ms_;
  WriteHead(head_, store_);
  return revision;
}

absl::StatusOr<Revision> Changes::StoreBlock(std::string_view key, Revision newest,
                                             std::string_view older) {
  ASSIGN_OR_RETURN(const Revisions revisions, DecodeOlder(newest, older));
  CHECK(!revisions.empty());
  const Revision oldest = revisions.back();
  store_.Put(Column::kHistory, HistoryKey(key, oldest), EncodeBlock(newest, older));
  return oldest;
}

std::optional<Newest> Changes::Recent(std::string_view key) const {
  const std::optional<std::string_view> row = recent_.Find(key);
  if (!row) return std::nullopt;
  const absl::StatusOr<Newest> newest = DecodeNewest(*row);
  CHECK(newest.ok());
  return *newest;
}

absl::StatusOr<std::optional<Newest>> Changes::ReadNewest(Fiber& fiber, std::string_view key,
                                                          const NewValue& value, std::string& row) {
  if (!value.keep_value && !value.tell_previous) {
    if (std::optional<Newest> known = Recent(key)) return known;
  }
  ASSIGN_OR_RETURN(auto encoded, store_.Get(fiber, Column::kPrimary, PrimaryKey(key)));
  if (!encoded.has_value()) return std::optional<Newest>();
  row = *std::move(encoded);
  ASSIGN_OR_RETURN(const Newest newest, DecodeNewest(row));
  return std::optional<Newest>(newest);
}

absl::Status Changes::Put(Fiber& fiber, std::string_view key, const NewValue& value,
                          OnPrevious on_previous) {
  std::string row;
  ASSIGN_OR_RETURN(const auto previous, ReadNewest(fiber, key, value, row));
  if (previous.has_value() && value.tell_previous) {
    RETURN_IF_ERROR(on_previous(key, previous->record));
  }
  const int64_t version = previous.has_value() ? previous->record.version : 0;

  Record record;
  record.mod = NextRevision();
  record.create = previous.has_value() ? previous->record.create : record.mod.main;
  record.version = version + 1;
  record.value = value.value;
  record.lease = value.lease;
  std::string buffer;
  if (previous.has_value() && value.keep_value) {
    ASSIGN_OR_RETURN(const Record kept, WithValue(fiber, store_, key, previous->record, buffer));
    record.value = kept.value;
  }
  if (previous.has_value() && value.keep_lease) record.lease = previous->record.lease;
  return Store(key, record, previous);
}

absl::Status Changes::Store(std::string_view key, const Record& record,
                            const std::optional<Newest>& previous) {
  Change change;
  change.key = key;
  Newest newest;
  std::string older;
  if (previous.has_value()) {
    const Record& replaced = previous->record;
    change.previous = replaced.mod;
    if (previous->older_count + 1 < kInlineVersions()) {
      older = PrependOlder(record.mod, replaced.mod, previous->older);
      newest.older = older;
      newest.older_count = previous->older_count + 1;
    } else {
      marks::Reach(kMarkOlderMoved);
      ASSIGN_OR_RETURN(change.block, StoreBlock(key, replaced.mod, previous->older));
    }
  }
  newest.record = record.value.size() > inline_bytes_max_ ? record.WithoutValue() : record;
  change.record = record;
  change.time_ms = time_ms_;
  const std::string row = EncodeNewest(newest);
  store_.Put(Column::kPrimary, PrimaryKey(key), row);
  store_.Put(Column::kIndex, RevisionKey(record.mod), EncodeChange(change, record.mod));
  recent_.Put(key, std::string_view(row).substr(0, row.size() - newest.record.value.size()),
              previous.has_value() ? RecentKeys::Write::kOverwrite : RecentKeys::Write::kCreation);
  const bool had_lease = previous.has_value();
  MoveKey(key, had_lease ? previous->record.lease : 0, record.lease);
  return absl::OkStatus();
}

void Changes::MoveKey(std::string_view key, int64_t from, int64_t to) {
  if (from == to) return;
  if (from != 0) DetachKey(from, key, store_);
  if (to != 0) AttachKey(to, key, store_);
}

absl::Status Changes::DeleteOne(std::string_view key, const Newest& previous, Revision at) {
  Change change;
  change.is_tombstone = true;
  change.previous = previous.record.mod;
  change.time_ms = time_ms_;
  change.key = key;
  ASSIGN_OR_RETURN(change.block,
                   StoreBlock(key, at, PrependOlder(at, previous.record.mod, previous.older)));
  store_.Delete(Column::kPrimary, PrimaryKey(key));
  recent_.Erase(key);
  MoveKey(key, previous.record.lease, 0);
  store_.Put(Column::kIndex, RevisionKey(at), EncodeChange(change, at));
  return absl::OkStatus();
}

absl::StatusOr<int64_t> Changes::Delete(Fiber& fiber, const KeyRange& range,
                                        OnPrevious on_previous) {
  int64_t deleted = 0;
  std::vector<FoundKey> found;
  std::string behind;  // the keys that were deleted
  for (KeyRange rest = range;; rest = range.From(behind)) {
    found.clear();
    size_t bytes = 0;
    const auto has_room = [&] {
      return found.size() < kDeleteChunk() && bytes < kDeleteChunkBytes();
    };
    RETURN_IF_ERROR(
        VisitNewestRows(fiber, store_, rest,
                        [&](std::string_view key, std::string_view row) -> absl::StatusOr<bool> {
                          found.push_back({std::string(key), std::string(row)});
                          bytes += key.size() + row.size();
                          return has_room();
                        }));
    marks::Sometimes(deleted > 0 && !found.empty(), kMarkSecondDeleteChunk);
    for (const FoundKey& one : found) {
      ASSIGN_OR_RETURN(const Newest previous, DecodeNewest(one.newest));
      RETURN_IF_ERROR(on_previous(one.key, previous.record));
      RETURN_IF_ERROR(DeleteOne(one.key, previous, NextRevision()));
      ++deleted;
    }
    if (has_room() || range.is_point()) break;
    behind = found.back().key + '\0';
    // Whoever deletes very many keys is heard, and answers others, meanwhile.
    fiber.Yield();
  }
  marks::Sometimes(deleted > 1, kMarkSeveralDeleted);
  return deleted;
}

absl::Status Changes::Import(Fiber& fiber, std::string_view key, const Record& record) {
  std::string row;
  ASSIGN_OR_RETURN(const auto previous, ReadNewest(fiber, key, {}, row));
  return Store(key, record, previous);
}

absl::StatusOr<bool> Changes::ImportDeletion(Fiber& fiber, std::string_view key, Revision at) {
  std::string row;
  ASSIGN_OR_RETURN(const auto previous, ReadNewest(fiber, key, {}, row));
  if (!previous.has_value()) {
    if (at.main != head_.compacted) return false;
    // A compaction at this revision took what was deleted. Watches still get the deletion.
    Change change;
    change.is_tombstone = true;
    change.key = key;
    store_.Put(Column::kIndex, RevisionKey(at), EncodeChange(change, at));
    return false;
  }
  RETURN_IF_ERROR(DeleteOne(key, *previous, at));
  return true;
}

}  // namespace lockstep::kv
