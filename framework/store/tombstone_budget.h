// TombstoneBudget: decides when tombstones are worth a compaction through all levels.
//
// The tombstones of old revisions are scattered over their column, so that compaction rewrites all
// of it. A large column therefore waits until they hide about a quarter of its bytes.
#ifndef LOCKSTEP_FRAMEWORK_STORE_TOMBSTONE_BUDGET_H_
#define LOCKSTEP_FRAMEWORK_STORE_TOMBSTONE_BUDGET_H_

#include <atomic>
#include <cstdint>
#include <memory>

namespace rocksdb {
struct ColumnFamilyOptions;
}

namespace lockstep::store {

// Thread-safe, for one flush at a time. Nothing here blocks.
class TombstoneBudget final {
 public:
  // A column up to this size never waits.
  static constexpr uint64_t kSmallColumnBytes = uint64_t{64} << 20;
  // Only a file with this share of tombstones is compacted for them.
  static constexpr uint64_t kTombstonePercent = 75;

  struct File final {
    uint64_t puts = 0;
    uint64_t put_bytes = 0;
    uint64_t tombstones = 0;
    // RocksDB's sequence numbers.
    uint64_t oldest_tombstone = UINT64_MAX;
    uint64_t newest_row = 0;
  };

  void SetColumnBytes(uint64_t bytes) { column_bytes_ = bytes; }
  // The tombstones up to this sequence number wait no longer.
  void ReleaseUpTo(uint64_t sequence);
  void NoteFlush(const File& file);
  bool NeedsCompaction(const File& file) const;

 private:
  std::atomic<uint64_t> column_bytes_{0};
  std::atomic<uint64_t> released_{0};
  std::atomic<uint64_t> waiting_tombstones_{0};
  // Of all flushes since the opening. They tell how much a tombstone hides on average.
  std::atomic<uint64_t> puts_{0};
  std::atomic<uint64_t> put_bytes_{0};
};

// Replaces the column's table property collectors. Call it before the column is opened.
std::shared_ptr<TombstoneBudget> UseTombstoneBudget(rocksdb::ColumnFamilyOptions& column);

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_TOMBSTONE_BUDGET_H_
