#include "framework/store/flush_marker.h"

#include <rocksdb/options.h>
#include <rocksdb/table_properties.h>

#include <atomic>
#include <memory>

namespace lockstep::store {
namespace {

// Adds no property to its file. RocksDB asks it whether the file needs a compaction.
class CompactionMark final : public rocksdb::TablePropertiesCollector {
 public:
  explicit CompactionMark(bool is_set) : is_set_(is_set) {}

  const char* Name() const override { return "lockstep.CompactionMark"; }
  rocksdb::Status AddUserKey(const rocksdb::Slice&, const rocksdb::Slice&, rocksdb::EntryType,
                             rocksdb::SequenceNumber, uint64_t) override {
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  bool NeedCompact() const override { return is_set_; }

 private:
  const bool is_set_;
};

class CompactionMarks final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  void MarkNext() { is_wanted_ = true; }

  const char* Name() const override { return "lockstep.CompactionMarks"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context file) override {
    return new CompactionMark(file.level_at_creation == 0 && is_wanted_.exchange(false));
  }

 private:
  std::atomic<bool> is_wanted_{false};
};

}  // namespace

FlushMarker AddFlushMarker(rocksdb::ColumnFamilyOptions& column) {
  const auto marks = std::make_shared<CompactionMarks>();
  column.table_properties_collector_factories.push_back(marks);
  return [marks] { marks->MarkNext(); };
}

}  // namespace lockstep::store
