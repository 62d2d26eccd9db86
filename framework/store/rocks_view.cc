#include "framework/store/rocks_view.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/machine/lendable_view.h"
#include "framework/machine/row_caching.h"
#include "framework/store/rocks_transaction.h"
#include "framework/store/row_cache.h"
#include "framework/store/write_overlay.h"

namespace lockstep::store {
namespace {

using machine::Column;

class SnapshotIterator final : public machine::Iterator {
 public:
  SnapshotIterator(const RocksReader& reader, Column column, std::string_view prefix,
                   const rocksdb::Snapshot* snapshot)
      : cursor_(reader, column, prefix, snapshot, /*may_suspend=*/true) {}

  void Seek(Fiber& fiber, std::string_view key) override { cursor_.Seek(fiber, key); }
  void SeekBefore(Fiber& fiber, std::string_view key) override { cursor_.SeekBefore(fiber, key); }
  void Next(Fiber& fiber) override { cursor_.Next(fiber); }
  void Previous(Fiber& fiber) override { cursor_.Previous(fiber); }
  bool Valid() const override { return cursor_.Valid(); }
  std::string_view key() const override { return cursor_.key(); }
  std::string_view value() const override { return cursor_.value(); }
  absl::Status status() const override { return cursor_.status(); }
  void SetBounds(std::string_view from, std::string_view to) override {
    cursor_.SetBounds(from, to);
  }

 private:
  RocksCursor cursor_;
};

class SnapshotView final : public machine::LendableView, public machine::RowCaching {
 public:
  SnapshotView(const RocksReader& reader, GroupPrefixes prefixes, DeferredRows deferred,
               std::function<void(Column)> before_scan, std::optional<RowCache> rows)
      : reader_(reader),
        prefixes_(std::move(prefixes)),
        deferred_(std::move(deferred)),
        before_scan_(std::move(before_scan)),
        rows_(std::move(rows)),
        snapshot_(reader.db().GetSnapshot()) {
    CHECK(snapshot_ != nullptr);
  }
  SnapshotView(const SnapshotView&) = delete;
  SnapshotView& operator=(const SnapshotView&) = delete;
  ~SnapshotView() override { reader_.db().ReleaseSnapshot(snapshot_); }

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, Column column,
                                                 std::string_view key) const override {
    if (HasDeferred(column)) {
      if (const std::string* const value = deferred_.Find(key)) return std::optional(*value);
    }
    return active_reader().Get(fiber, column, PrefixedKey(prefixes_.Of(column), key).bytes(),
                               snapshot_);
  }
  absl::StatusOr<std::vector<std::optional<std::string>>> GetMany(
      Fiber& fiber, Column column, const std::vector<std::string>& keys) const override {
    if (HasDeferred(column)) return StoreView::GetMany(fiber, column, keys);
    return active_reader().GetMany(fiber, column, prefixes_.Of(column), keys, snapshot_);
  }
  absl::StatusOr<std::vector<machine::Row>> ReadRows(Fiber& fiber, Column column,
                                                     std::string_view from,
                                                     size_t bytes_max) const override {
    auto rows =
        active_reader().ReadRows(fiber, column, prefixes_.Of(column), from, bytes_max, snapshot_);
    if (!rows.ok() || !HasDeferred(column)) return rows;
    // Each repetition passes a deferred row, and those are few.
    if (const size_t missing = deferred_.MergeInto(*rows, from, bytes_max); missing > 0) {
      ASSIGN_OR_RETURN(auto more, ReadRows(fiber, column, rows->back().key + '\0', missing));
      std::ranges::move(more, std::back_inserter(*rows));
    }
    return rows;
  }
  std::unique_ptr<machine::Iterator> NewIterator(Column column) const override {
    if (loan_ == nullptr) before_scan_(column);
    const std::string& prefix = prefixes_.Of(column);
    if (!HasDeferred(column)) {
      return std::make_unique<SnapshotIterator>(active_reader(), column, prefix, snapshot_);
    }
    if (sorted_deferred_ == nullptr) {
      sorted_deferred_ = std::make_unique<WriteOverlay>(arena_, prefix);
      for (const auto& [key, value] : deferred_.rows()) sorted_deferred_->Put(key, value);
    }
    return std::make_unique<MergedIterator>(active_reader(), column, prefix, *sorted_deferred_,
                                            snapshot_);
  }

  const StoreView& cached_view() const override {
    if (!rows_) return *this;
    return cached_;
  }

  void Lend(runtime::Offload& offload) override {
    loan_ = std::make_unique<Loan>(reader_, offload);
  }
  void TakeBack() override {
    const std::unique_ptr<Loan> loan = std::move(loan_);
    reader_.Note(loan->reader.failure());
    for (size_t i = 0; i < machine::kColumnCount; ++i) {
      const auto column = static_cast<Column>(i);
      ScanCompaction* const scans = reader_.scans(column);
      if (scans != nullptr && scans->Add(loan->scans[i])) before_scan_(column);
    }
  }

 private:
  class Cached final : public StoreView {
   public:
    explicit Cached(const SnapshotView& view) : view_(view) {}

    absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, Column column,
                                                   std::string_view key) const override {
      if (column != Column::kIndex) return view_.Get(fiber, column, key);
      const PrefixedKey whole(view_.prefixes_.Of(column), key);
      if (auto cached = view_.rows_->Find(whole.bytes())) return cached;
      auto row = view_.active_reader().Get(fiber, column, whole.bytes(), view_.snapshot_,
                                           RocksReader::Blocks::kDrop);
      if (row.ok() && row->has_value()) view_.rows_->Add(whole.bytes(), **row);
      return row;
    }
    absl::StatusOr<std::vector<std::optional<std::string>>> GetMany(
        Fiber& fiber, Column column, const std::vector<std::string>& keys) const override {
      if (column != Column::kIndex) return view_.GetMany(fiber, column, keys);
      const std::string& prefix = view_.prefixes_.Of(column);
      std::vector<std::optional<std::string>> rows;
      std::vector<std::string> missing;
      rows.reserve(keys.size());
      for (const std::string& key : keys) {
        if (!rows.emplace_back(view_.rows_->Find(PrefixedKey(prefix, key).bytes())))
          missing.push_back(key);
      }
      if (missing.empty()) return rows;
      ASSIGN_OR_RETURN(
          auto read, view_.active_reader().GetMany(fiber, column, prefix, missing, view_.snapshot_,
                                                   RocksReader::Blocks::kDrop));
      for (size_t i = 0, next = 0; i < rows.size(); ++i) {
        if (rows[i]) continue;
        rows[i] = std::move(read[next++]);
        if (rows[i]) view_.rows_->Add(PrefixedKey(prefix, keys[i]).bytes(), *rows[i]);
      }
      return rows;
    }
    std::unique_ptr<machine::Iterator> NewIterator(Column column) const override {
      return view_.NewIterator(column);
    }

   private:
    const SnapshotView& view_;
  };

  // All that reads change, for the borrowing thread.
  struct Loan final {
    Loan(const RocksReader& origin, runtime::Offload& offload) : reader(origin, offload, scans) {}
    RocksReader::ScanAccounts scans;
    RocksReader reader;
  };

  const RocksReader& active_reader() const { return loan_ == nullptr ? reader_ : loan_->reader; }
  bool HasDeferred(Column column) const { return column == Column::kSystem && !deferred_.empty(); }

  const RocksReader& reader_;
  const GroupPrefixes prefixes_;
  const DeferredRows deferred_;
  const std::function<void(Column)> before_scan_;
  const std::optional<RowCache> rows_;
  const Cached cached_{*this};
  const rocksdb::Snapshot* const snapshot_;
  std::unique_ptr<Loan> loan_;
  mutable ByteArena arena_;
  mutable std::unique_ptr<WriteOverlay> sorted_deferred_;  // made for the first iterator
};

}  // namespace

std::unique_ptr<machine::StoreView> PinView(const RocksReader& reader, GroupPrefixes prefixes,
                                            DeferredRows deferred,
                                            std::function<void(Column)> before_scan,
                                            const RowCache* rows) {
  return std::make_unique<SnapshotView>(reader, std::move(prefixes), std::move(deferred),
                                        std::move(before_scan),
                                        rows != nullptr ? std::optional(*rows) : std::nullopt);
}

}  // namespace lockstep::store
