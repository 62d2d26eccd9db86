// Reading RocksDB from a shard's thread: what is in memory is read there, only misses are
// offloaded.
#ifndef LOCKSTEP_FRAMEWORK_STORE_ROCKS_READER_H_
#define LOCKSTEP_FRAMEWORK_STORE_ROCKS_READER_H_

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "framework/machine/ordered_store.h"
#include "framework/runtime/offload.h"
#include "framework/store/scan_compaction.h"

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
class Iterator;
class PinnableSlice;
class Slice;
class Snapshot;
class Status;
struct ReadOptions;
}  // namespace rocksdb

namespace lockstep::store {

absl::Status FromRocks(const rocksdb::Status& status);
// Refers to the same bytes.
rocksdb::Slice ToSlice(std::string_view bytes);

inline constexpr size_t kPrefixBytes = 8;

// A group's id, so that bytes sort as the numbers do.
std::string GroupPrefix(GroupId group);
// What comes right after every key with this prefix. REQUIRES: not the last group's prefix.
std::string PrefixEnd(std::string prefix);

// The prefixes of one group: its id for Column::kSystem, and that of its rows for the others.
class GroupPrefixes final {
 public:
  GroupPrefixes(GroupId group, GroupId rows) : own_(GroupPrefix(group)), rows_(GroupPrefix(rows)) {}
  explicit GroupPrefixes(std::string_view prefix) : own_(prefix), rows_(prefix) {}
  const std::string& Of(machine::Column column) const {
    return column == machine::Column::kSystem ? own_ : rows_;
  }
  bool operator==(const GroupPrefixes&) const = default;

 private:
  std::string own_;
  std::string rows_;
};

// Prefix and key side by side, without a trip to the heap for ordinary keys.
class PrefixedKey final {
 public:
  PrefixedKey(std::string_view prefix, std::string_view key);
  std::string_view bytes() const { return {bytes_.data(), bytes_.size()}; }

 private:
  absl::InlinedVector<char, 120> bytes_;
};

// Point reads and the parts that cursors need. Owned by the store; the database, the handles and
// the Offload outlive it.
class RocksReader final {
 public:
  using Handles = std::array<rocksdb::ColumnFamilyHandle*, machine::kColumnCount>;
  // What a read does with the data blocks that it loads.
  enum class Blocks : uint8_t { kCache, kDrop };
  using ScanAccounts = std::array<ScanCompaction, machine::kColumnCount>;

  // Cursors note in `scans` what they skip. It outlives the reader, or is null.
  RocksReader(rocksdb::DB& db, const Handles& handles, runtime::Offload* offload,
              ScanAccounts* scans = nullptr, bool reads_inline = false)
      : db_(db), handles_(handles), offload_(offload), scans_(scans), reads_inline_(reads_inline) {}
  // A reader of the same database for another thread. It uses the Offload and the accounts only if
  // `origin` has any.
  RocksReader(const RocksReader& origin, runtime::Offload& offload, ScanAccounts& scans)
      : RocksReader(origin.db_, origin.handles_, origin.offload_ == nullptr ? nullptr : &offload,
                    origin.scans_ == nullptr ? nullptr : &scans, origin.reads_inline_) {}
  RocksReader(const RocksReader&) = delete;
  RocksReader& operator=(const RocksReader&) = delete;

  rocksdb::DB& db() const { return db_; }
  rocksdb::ColumnFamilyHandle* handle(machine::Column column) const;
  runtime::Offload* offload() const { return offload_; }
  // Runs `work` in the Offload, or here if there is none.
  void RunBlocking(Fiber& fiber, absl::FunctionRef<void()> work) const {
    offload_ == nullptr ? work() : offload_->Run(fiber, runtime::Lane::kGeneral, work);
  }
  // Null if scans are not counted.
  ScanCompaction* scans(machine::Column column) const {
    return scans_ == nullptr ? nullptr : &(*scans_)[static_cast<size_t>(column)];
  }

  // `key` has its prefix. `snapshot` may be null: the latest. Suspends for a miss only.
  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key,
                                                 const rocksdb::Snapshot* snapshot,
                                                 Blocks blocks = Blocks::kCache) const;
  // Of keys behind one prefix, which they are given without.
  absl::StatusOr<std::vector<std::optional<std::string>>> GetMany(
      Fiber& fiber, machine::Column column, std::string_view prefix,
      const std::vector<std::string>& keys, const rocksdb::Snapshot* snapshot,
      Blocks blocks = Blocks::kCache) const;
  absl::StatusOr<std::optional<std::string>> GetFlushed(Fiber& fiber, machine::Column column,
                                                        std::string_view key) const;
  // As StoreView::ReadRows, of keys behind one prefix, which they are given without. Always in the
  // Offload, if there is one.
  absl::StatusOr<std::vector<machine::Row>> ReadRows(Fiber& fiber, machine::Column column,
                                                     std::string_view prefix, std::string_view from,
                                                     size_t bytes_max,
                                                     const rocksdb::Snapshot* snapshot) const;

  // The first read that failed; DATA_LOSS if any of them met damage.
  const absl::Status& failure() const { return failure_; }
  // A read through this reader ended so.
  void Note(const absl::Status& status) const;
  // What failed can be read again. (Damage is not forgotten.)
  void Forget() const {
    if (!absl::IsDataLoss(failure_)) failure_ = absl::OkStatus();
  }

 private:
  absl::StatusOr<std::optional<std::string>> ToResult(const rocksdb::Status& status,
                                                      const rocksdb::PinnableSlice& value) const;

  rocksdb::DB& db_;
  const Handles handles_;
  runtime::Offload* const offload_;
  ScanAccounts* const scans_;
  const bool reads_inline_;       // see RocksStoreOptions
  mutable absl::Status failure_;  // views are const and read all the same
  mutable uint64_t batch_misses_ = 0;
};

// Walks one group's keys in one column of the database.
//
// RocksDB's iterator is made at the first move and reads on the caller's thread, from the cache or
// from files (see Go for why misses are not offloaded). The reader and the snapshot outlive the
// cursor.
class RocksCursor final {
 public:
  // `snapshot` may be null: the instant of the first move. With `may_suspend`, a move over very
  // many deleted rows runs in the Offload; the rows must then be pinned or unchanging.
  RocksCursor(const RocksReader& reader, machine::Column column, std::string_view prefix,
              const rocksdb::Snapshot* snapshot, bool may_suspend = false);
  RocksCursor(const RocksCursor&) = delete;
  RocksCursor& operator=(const RocksCursor&) = delete;
  ~RocksCursor();

  // See machine::Iterator.
  void SetBounds(std::string_view from, std::string_view to);
  // First key >= `key`; last key < `key`. `key` must not point into this cursor.
  void Seek(Fiber& fiber, std::string_view key) { Go(fiber, Move::kSeek, key); }
  void SeekBefore(Fiber& fiber, std::string_view key) { Go(fiber, Move::kSeekBefore, key); }
  // REQUIRES: Valid().
  void Next(Fiber& fiber);
  void Previous(Fiber& fiber);

  bool Valid() const { return key_.has_value(); }
  std::string_view key() const;  // without the prefix
  std::string_view value() const;
  absl::Status status() const;

 private:
  enum class Move { kSeek, kSeekBefore };
  struct Bounds;

  std::unique_ptr<rocksdb::Iterator> NewIterator(uint64_t skips_max) const;
  static void Position(rocksdb::Iterator& at, Move move, std::string_view key);
  void Go(Fiber& fiber, Move move, std::string_view key);
  // Repeats in the Offload a move that reached skips_max_. `target` has its prefix.
  void GoFar(Fiber& fiber, Move move, std::string_view target);
  bool HasGivenUp() const;
  // Counts the current row. True if it has made the walk too long for the block cache.
  bool OutgrowsCache();
  void NoteKey();

  const RocksReader& reader_;
  const machine::Column column_;
  const std::string prefix_;
  std::unique_ptr<const Bounds> bounds_;  // at_ refers to them
  const rocksdb::Snapshot* const snapshot_;
  const uint64_t skips_max_;  // 0: no limit
  size_t walked_bytes_ = 0;
  std::string left_;  // the key before the last step
  std::unique_ptr<rocksdb::Iterator> at_;
  std::optional<std::string_view> key_;  // of at_, which takes several virtual calls to ask
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_ROCKS_READER_H_
