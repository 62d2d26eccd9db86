#include "kv/state/mvcc/keyspace.h"

#include <memory>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/state/mvcc/scan_pacer.h"
#include "kv/state/mvcc/value_reader.h"

namespace lockstep::kv {
namespace {

using machine::Column;

// The rows of kPrimary in a range.
class NewestCursor final {
 public:
  NewestCursor(Fiber& fiber, const machine::StoreView& view, const KeyRange& range)
      : range_(range), rows_(view.NewIterator(Column::kPrimary)) {
    rows_->Seek(fiber, PrimaryKey(range.begin()));
  }

  bool Valid() const {
    return rows_->Valid() && rows_->key().front() == kUserKeyPrefix && range_.EndsAfter(key());
  }
  std::string_view key() const { return rows_->key().substr(1); }
  std::string_view row() const { return rows_->value(); }
  void Next(Fiber& fiber) { rows_->Next(fiber); }
  absl::Status status() const { return rows_->status(); }

 private:
  KeyRange range_;
  std::unique_ptr<machine::Iterator> rows_;
};

// The keys of a range that have rows in kHistory.
class HistoryCursor final {
 public:
  HistoryCursor(Fiber& fiber, const machine::StoreView& view, const KeyRange& range)
      : range_(range), rows_(view.NewIterator(Column::kHistory)) {
    const std::string from = HistoryPrefix(range.begin());
    // After a compaction, a seek would pass over the deleted rows of all keys that follow.
    if (range.is_point()) rows_->SetBounds(from, HistoryPrefix(std::string(range.begin()) + '\0'));
    rows_->Seek(fiber, from);
    decoded_ = Decode();
  }

  bool Valid() const { return at_.has_value() && range_.EndsAfter(at_->key); }
  const std::string& key() const { return at_->key; }
  absl::Status status() const { return decoded_.ok() ? rows_->status() : decoded_; }

  // Moves to the key's block that names its version of `revision`: the one with the newest oldest
  // revision that is old enough. False, and the cursor stands on a later key or at the end, if it
  // has none.
  bool SeekBlock(Fiber& fiber, std::string_view key, int64_t revision) {
    rows_->Seek(fiber, HistoryKey(key, {revision, kSubRevisionMax}));
    decoded_ = Decode();
    return at_.has_value() && at_->key == key;
  }
  std::string_view block() const { return rows_->value(); }
  // Moves past all rows of the key.
  void SkipKey(Fiber& fiber, std::string_view key) {
    if (!at_.has_value() || at_->key != key) return;
    rows_->Seek(fiber, HistoryKey(key, {0, 0}));  // revision 0 never existed
    decoded_ = Decode();
  }

 private:
  absl::Status Decode() {
    at_.reset();
    if (!rows_->Valid()) return rows_->status();
    ASSIGN_OR_RETURN(at_, DecodeHistoryKey(rows_->key()));
    return absl::OkStatus();
  }

  KeyRange range_;
  std::unique_ptr<machine::Iterator> rows_;
  std::optional<HistoryPlace> at_;
  absl::Status decoded_;
};

// The first of them that is not after `revision`.
std::optional<Revision> NewestUpTo(const Revisions& newest_first, int64_t revision) {
  for (const Revision& one : newest_first) {
    if (one.main <= revision) return one;
  }
  return std::nullopt;
}

// The versions of one key. Borrows its arguments.
class KeyHistory final {
 public:
  // `row`: the key's in kPrimary, if it has one. REQUIRES: `blocks` has not passed the key.
  static absl::StatusOr<KeyHistory> Of(const std::string& key, std::optional<std::string_view> row,
                                       HistoryCursor& blocks) {
    KeyHistory history(key, blocks);
    if (row.has_value()) {
      ASSIGN_OR_RETURN(history.newest_, DecodeNewest(*row));
    }
    return history;
  }

  // As VersionFinder.
  absl::StatusOr<std::optional<Revision>> Find(Fiber& fiber, int64_t revision) const {
    if (newest_.has_value()) {
      if (newest_->record.mod.main <= revision) return std::optional(newest_->record.mod);
      ASSIGN_OR_RETURN(const Revisions older, DecodeOlder(newest_->record.mod, newest_->older));
      if (const auto at = NewestUpTo(older, revision)) return at;
    }
    if (!has_blocks_) return std::optional<Revision>();
    if (!blocks_->SeekBlock(fiber, *key_, revision)) {
      RETURN_IF_ERROR(blocks_->status());
      return std::optional<Revision>();
    }
    ASSIGN_OR_RETURN(const Revisions block, DecodeBlock(blocks_->block()));
    const auto at = NewestUpTo(block, revision);
    if (!at.has_value()) return absl::DataLossError("a block of revisions in the wrong place");
    return at;
  }

  // Visits the key as it was at that revision. True: go on with the next key.
  absl::StatusOr<bool> Visit(Fiber& fiber, const machine::StoreView& view, int64_t revision,
                             VersionVisitor visitor) const {
    if (newest_.has_value() && newest_->record.mod.main <= revision)
      return visitor(*key_, newest_->record);
    ASSIGN_OR_RETURN(const std::optional<Revision> at, Find(fiber, revision));
    if (!at.has_value()) return true;
    std::string row;
    ASSIGN_OR_RETURN(const Change change, ReadChangeOfKey(fiber, view, *key_, *at, row));
    if (change.is_tombstone) return true;
    return visitor(*key_, change.record);
  }

 private:
  KeyHistory(const std::string& key, HistoryCursor& blocks)
      : key_(&key), blocks_(&blocks), has_blocks_(blocks.Valid() && blocks.key() == key) {}

  const std::string* key_;
  HistoryCursor* blocks_;
  bool has_blocks_;
  std::optional<Newest> newest_;
};

// Walks both columns in step: a key that does not exist any more has blocks only.
absl::Status WalkHistories(
    Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
    absl::FunctionRef<absl::StatusOr<bool>(const std::string& key, const KeyHistory&)> visit) {
  NewestCursor newest(fiber, view, range);
  HistoryCursor blocks(fiber, view, range);
  ScanPacer pacer;
  // A cursor that has failed would hide keys or versions.
  while (newest.status().ok() && blocks.status().ok() && (newest.Valid() || blocks.Valid())) {
    const bool in_newest =
        newest.Valid() && (!blocks.Valid() || newest.key() <= std::string_view(blocks.key()));
    const std::string key = in_newest ? std::string(newest.key()) : blocks.key();
    std::optional<std::string_view> row;
    if (in_newest) row = newest.row();
    ASSIGN_OR_RETURN(const KeyHistory history, KeyHistory::Of(key, row, blocks));
    ASSIGN_OR_RETURN(const bool more, visit(key, history));
    if (!more) break;
    pacer.Pass(fiber, row.value_or("").size());
    blocks.SkipKey(fiber, key);
    if (in_newest) newest.Next(fiber);
  }
  RETURN_IF_ERROR(newest.status());
  return blocks.status();
}

}  // namespace

absl::StatusOr<std::optional<std::string>> GetNewestRow(Fiber& fiber,
                                                        const machine::StoreView& view,
                                                        std::string_view key) {
  return view.Get(fiber, Column::kPrimary, PrimaryKey(key));
}

absl::Status VisitNewestRows(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                             RowVisitor visitor) {
  if (range.is_point()) {
    ASSIGN_OR_RETURN(const auto row, GetNewestRow(fiber, view, range.begin()));
    return row.has_value() ? visitor(range.begin(), *row).status() : absl::OkStatus();
  }
  NewestCursor newest(fiber, view, range);
  for (ScanPacer pacer; newest.Valid(); newest.Next(fiber)) {
    const std::string_view row = newest.row();
    ASSIGN_OR_RETURN(const bool more, visitor(newest.key(), row));
    if (!more) return absl::OkStatus();
    pacer.Pass(fiber, row.size());
  }
  return newest.status();
}

absl::Status VisitNewest(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                         VersionVisitor visitor, ValueFilter wants) {
  ValueReader values(view, range, visitor, wants);
  RETURN_IF_ERROR(VisitNewestRows(
      fiber, view, range, [&](std::string_view key, std::string_view row) -> absl::StatusOr<bool> {
        ASSIGN_OR_RETURN(const Newest newest, DecodeNewest(row));
        return values.Add(fiber, key, newest.record);
      }));
  return values.Flush(fiber).status();
}

absl::Status VisitAt(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                     int64_t revision, VersionVisitor visitor, ValueFilter wants) {
  if (revision < 0) return absl::OkStatus();  // before everything
  ValueReader values(view, range, visitor, wants);
  const auto add = [&](std::string_view key, const Record& record) {
    return values.Add(fiber, key, record);
  };
  RETURN_IF_ERROR(
      WalkHistories(fiber, view, range, [&](const std::string&, const KeyHistory& history) {
        return history.Visit(fiber, view, revision, add);
      }));
  return values.Flush(fiber).status();
}

absl::Status VisitHistories(Fiber& fiber, const machine::StoreView& view, const KeyRange& range,
                            HistoryVisitor visitor) {
  return WalkHistories(fiber, view, range, [&](const std::string& key, const KeyHistory& history) {
    return visitor(key, [&](int64_t revision) { return history.Find(fiber, revision); });
  });
}

// VisitHistories would seek in kPrimary, and so pass over all deleted keys that follow this one.
absl::StatusOr<std::optional<Revision>> FindLastChange(Fiber& fiber, const machine::StoreView& view,
                                                       const std::string& key) {
  ASSIGN_OR_RETURN(const auto row, GetNewestRow(fiber, view, key));
  HistoryCursor blocks(fiber, view, KeyRange(key, ""));
  ASSIGN_OR_RETURN(const KeyHistory history, KeyHistory::Of(key, row, blocks));
  ASSIGN_OR_RETURN(const std::optional<Revision> last, history.Find(fiber, INT64_MAX));
  RETURN_IF_ERROR(blocks.status());
  return last;
}

absl::StatusOr<Change> ReadChangeOfKey(Fiber& fiber, const machine::StoreView& view,
                                       std::string_view key, Revision at, std::string& row) {
  ASSIGN_OR_RETURN(auto stored, view.Get(fiber, Column::kIndex, RevisionKey(at)));
  if (!stored.has_value()) return absl::DataLossError("a version of a key is missing");
  row = *std::move(stored);
  ASSIGN_OR_RETURN(const Change change, DecodeChange(row, at));
  if (change.key != key) return absl::DataLossError("a version under another key's revision");
  return change;
}

absl::StatusOr<std::optional<Revision>> FindPrevKv(Fiber& fiber, const machine::StoreView& view,
                                                   const Change& change, Revision at) {
  if (!IsRepeatedChange(change, at)) return change.previous;
  std::optional<Revision> found;
  if (!change.is_tombstone && change.record.create == at.main) return found;
  const auto note = [&](std::string_view, const Record& record) -> absl::StatusOr<bool> {
    found = record.mod;
    return false;
  };
  // VisitAt would seek in kPrimary, and so pass over all deleted keys that follow this one.
  ASSIGN_OR_RETURN(const auto row, GetNewestRow(fiber, view, change.key));
  HistoryCursor blocks(fiber, view, KeyRange(change.key, ""));
  const std::string key(change.key);
  ASSIGN_OR_RETURN(const KeyHistory history, KeyHistory::Of(key, row, blocks));
  RETURN_IF_ERROR(history.Visit(fiber, view, at.main - 1, note).status());
  RETURN_IF_ERROR(blocks.status());
  return found;
}

}  // namespace lockstep::kv
