// RocksTransaction: a batch of changes to one group, readable before it is written.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_TRANSACTION_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_TRANSACTION_H_

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "framework/machine/ordered_store.h"
#include "framework/store/deferred_rows.h"
#include "framework/store/rocks_reader.h"
#include "framework/store/spilled_changes.h"
#include "framework/store/write_overlay.h"

namespace rocksdb {
class WriteBatch;
}

namespace lockstep::store {

// Reads the latest committed state below its own changes: nobody else writes to the group while it
// is open, so no snapshot is needed.
class RocksTransaction final : public machine::StoreTransaction {
 public:
  // A larger transaction defers nothing.
  static constexpr size_t kDeferringRowsMax = 1024;

  // `is_open` is the group's mark that a transaction exists. `deferred` is the group's too, or
  // null.
  RocksTransaction(const RocksReader& reader, GroupPrefixes prefixes, bool& is_open,
                   DeferredRows* deferred = nullptr);
  // With the same prefix in all columns.
  RocksTransaction(const RocksReader& reader, std::string_view prefix, bool& is_open)
      : RocksTransaction(reader, GroupPrefixes(prefix), is_open) {}
  ~RocksTransaction() override;

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override;
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override;
  void Put(machine::Column column, std::string_view key, std::string_view value) override;
  void Delete(machine::Column column, std::string_view key) override;
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override;

  // From now on changes move to files whenever they take `bytes` of memory. `files` outlives this.
  void SpillTo(SpillFiles& files, size_t bytes);
  // Spills in the Offload if a spill is nearly due. Reads call it, because a change cannot suspend
  // and would spill on the shard's thread.
  void SpillAhead(Fiber& fiber) const;
  // If so, the transaction is committed through WriteTables, not AppendTo.
  bool has_spilled() const;
  // Everything collected so far, for SpillFiles::Ingest. May be called again. Suspends.
  absl::StatusOr<SpillTables> WriteTables(Fiber& fiber);

  // Everything collected so far. A deleted range becomes the deletion of each row in it: there are
  // no range tombstones (rocks_reader.cc says why). Does not suspend.
  absl::Status AppendTo(Fiber& fiber, rocksdb::WriteBatch& batch, bool omits_system = false) const;
  // About what AppendTo adds.
  size_t batch_bytes() const { return bytes_since_spill_; }
  // Whether the transaction is small, and all its changes of Column::kSystem are puts that fit
  // among the deferred rows.
  bool CanDefer() const;
  // Puts them there. REQUIRES: CanDefer().
  void Defer() const;
  const GroupPrefixes& prefixes() const { return prefixes_; }
  // The prefix of Column::kSystem.
  std::string_view prefix() const { return prefixes_.Of(machine::Column::kSystem); }

 private:
  WriteOverlay& overlay(machine::Column column) const;
  const SpilledChanges& spilled(machine::Column column) const {
    return spilled_[static_cast<size_t>(column)];
  }
  // Puts the visible deferred rows again, which changes nothing and leaves one layer less to merge.
  // The first spill does so once and for all.
  void CopyDeferred() const;
  // Counts a change of that size, and spills if it is time.
  void NoteChange(size_t bytes);
  // Leaves only the deleted ranges in the overlays. After an error they are unchanged.
  // With a fiber it suspends.
  absl::Status Spill(Fiber* fiber) const;
  // Deletes each stored row that only a deleted range hides.
  absl::Status ExpandRanges(Fiber& fiber, machine::Column column);

  const RocksReader& reader_;
  const GroupPrefixes prefixes_;
  bool& is_open_;
  DeferredRows* const deferred_;
  mutable ByteArena arena_;
  mutable std::array<std::optional<WriteOverlay>, machine::kColumnCount> overlays_;  // made on use
  // Older than the overlays' changes. The overlays' ranges hide stored rows only.
  mutable std::array<SpilledChanges, machine::kColumnCount> spilled_;
  SpillFiles* spill_files_ = nullptr;
  size_t spill_bytes_ = 0;
  mutable size_t bytes_since_spill_ = 0;
};

// A walk over a column with a batch's changes on top.
//
// Invariants, while valid:
//   1. Forwards, base_ is at its first key >= the current one that no change hides, or past keys
//      that changes hide; backwards the mirror image.
//   2. key_ and value_ point into base_'s position or into the overlay's arena; into row_ if a
//      spill could free that arena.
class MergedIterator final : public machine::Iterator {
 public:
  // Without a snapshot the base is the latest state. `spilled` is null if the overlay never spills.
  MergedIterator(const RocksReader& reader, machine::Column column, std::string_view prefix,
                 const WriteOverlay& overlay, const rocksdb::Snapshot* snapshot = nullptr,
                 const SpilledChanges* spilled = nullptr, const RocksTransaction* owner = nullptr)
      : base_(reader, column, prefix, snapshot, /*may_suspend=*/spilled != nullptr),
        overlay_(overlay),
        spilled_(spilled),
        owner_(owner) {}

  void Seek(Fiber& fiber, std::string_view key) override;
  void SeekBefore(Fiber& fiber, std::string_view key) override;
  void Next(Fiber& fiber) override;
  void Previous(Fiber& fiber) override;
  bool Valid() const override { return valid_; }
  std::string_view key() const override;
  std::string_view value() const override;
  absl::Status status() const override {
    return spill_status_.ok() ? base_.status() : spill_status_;
  }
  void SetBounds(std::string_view from, std::string_view to) override { base_.SetBounds(from, to); }

 private:
  enum class Direction { kForward, kBackward };

  // As WriteOverlay's, with the spilled changes. The result is valid until the next of these calls.
  std::optional<WriteOverlay::Change> FirstAtOrAfter(std::string_view key);
  std::optional<WriteOverlay::Change> FirstAfter(std::string_view key);
  std::optional<WriteOverlay::Change> LastBefore(std::string_view key);
  std::optional<WriteOverlay::Change> Nearer(Direction direction,
                                             std::optional<WriteOverlay::Change> recent,
                                             SpilledChanges::Found spilled);
  bool has_spilled() const { return spilled_ != nullptr && !spilled_->empty(); }
  // Lets other fibers run while a move passes very many deletions.
  void NoteDeletion(Fiber& fiber);

  // Settles on the nearest key at or beyond both base_'s position and `change`.
  void SettleForward(Fiber& fiber, std::optional<WriteOverlay::Change> change);
  void SettleBackward(Fiber& fiber, std::optional<WriteOverlay::Change> change);
  void StandOn(const WriteOverlay::Change& change);
  void StandOnBase();

  RocksCursor base_;
  const WriteOverlay& overlay_;
  const SpilledChanges* const spilled_;
  const RocksTransaction* const owner_;  // of the overlay; may be null
  absl::Status spill_status_;
  SpilledChanges::Change found_;
  machine::Row row_;
  size_t deletions_passed_ = 0;
  Direction direction_ = Direction::kForward;
  bool valid_ = false;
  std::string_view key_;
  std::string_view value_;
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_TRANSACTION_H_
