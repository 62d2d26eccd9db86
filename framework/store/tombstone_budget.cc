#include "framework/store/tombstone_budget.h"

#include <rocksdb/options.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <utility>

namespace lockstep::store {
namespace {

constexpr uint64_t kRewrittenPerFreedByte = 4;

// Adds no property to its file.
class TombstoneCounter final : public rocksdb::TablePropertiesCollector {
 public:
  TombstoneCounter(std::shared_ptr<TombstoneBudget> budget, bool is_flush)
      : budget_(std::move(budget)), is_flush_(is_flush) {}

  const char* Name() const override { return "lockstep.TombstoneCounter"; }
  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber sequence,
                             uint64_t) override {
    file_.newest_row = std::max(file_.newest_row, sequence);
    if (type == rocksdb::kEntryDelete) {
      ++file_.tombstones;
      file_.oldest_tombstone = std::min(file_.oldest_tombstone, sequence);
    } else {
      ++file_.puts;
      file_.put_bytes += key.size() + value.size();
    }
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    if (std::exchange(is_flush_, false)) budget_->NoteFlush(file_);
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  bool NeedCompact() const override { return budget_->NeedsCompaction(file_); }

 private:
  const std::shared_ptr<TombstoneBudget> budget_;
  bool is_flush_;
  TombstoneBudget::File file_;
};

class TombstoneCounters final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit TombstoneCounters(std::shared_ptr<TombstoneBudget> budget)
      : budget_(std::move(budget)) {}

  const char* Name() const override { return "lockstep.TombstoneCounters"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context file) override {
    return new TombstoneCounter(budget_, file.level_at_creation == 0);
  }

 private:
  const std::shared_ptr<TombstoneBudget> budget_;
};

}  // namespace

void TombstoneBudget::ReleaseUpTo(uint64_t sequence) {
  waiting_tombstones_ = 0;
  uint64_t before = released_;
  while (before < sequence && !released_.compare_exchange_weak(before, sequence)) {
  }
}

void TombstoneBudget::NoteFlush(const File& file) {
  const uint64_t puts = puts_ += file.puts;
  const uint64_t put_bytes = put_bytes_ += file.put_bytes;
  const uint64_t waiting = waiting_tombstones_ += file.tombstones;
  if (puts == 0 || column_bytes_ <= kSmallColumnBytes ||
      waiting * (put_bytes / puts) * kRewrittenPerFreedByte >= column_bytes_) {
    ReleaseUpTo(file.newest_row);
  }
}

bool TombstoneBudget::NeedsCompaction(const File& file) const {
  return file.oldest_tombstone <= released_ &&
         100 * file.tombstones >= kTombstonePercent * (file.tombstones + file.puts);
}

std::shared_ptr<TombstoneBudget> UseTombstoneBudget(rocksdb::ColumnFamilyOptions& column) {
  auto budget = std::make_shared<TombstoneBudget>();
  column.table_properties_collector_factories = {std::make_shared<TombstoneCounters>(budget)};
  return budget;
}

}  // namespace lockstep::store
