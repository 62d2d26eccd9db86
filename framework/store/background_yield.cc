#include "framework/store/background_yield.h"

#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/table_properties.h>

#include <memory>
#include <thread>
#include <utility>

namespace lockstep::store {
namespace {

// Adds no property to its file. RocksDB 7.8 calls BlockAdd on the job's thread, without its mutex.
class YieldBetweenBlocks final : public rocksdb::TablePropertiesCollector {
 public:
  explicit YieldBetweenBlocks(YieldCalls calls)
      : calls_(std::move(calls)), resumed_(calls_.monotonic_nanos()) {}

  void BlockAdd(uint64_t, uint64_t, uint64_t) override {
    const uint64_t now = calls_.monotonic_nanos();
    const uint64_t stretch = now - resumed_;
    if (stretch < kYieldAfterNanos || yielded_ > kYieldedTimesMax * (worked_ + stretch)) return;
    calls_.yield();
    resumed_ = calls_.monotonic_nanos();
    worked_ += stretch;
    yielded_ += resumed_ - now;
  }

  const char* Name() const override { return "lockstep.YieldBetweenBlocks"; }
  rocksdb::Status AddUserKey(const rocksdb::Slice&, const rocksdb::Slice&, rocksdb::EntryType,
                             rocksdb::SequenceNumber, uint64_t) override {
    return {};
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override { return {}; }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

 private:
  const YieldCalls calls_;
  // In nanoseconds. The sums are of this file.
  uint64_t resumed_;
  uint64_t worked_ = 0;
  uint64_t yielded_ = 0;
};

class YieldFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit YieldFactory(YieldCalls calls) : calls_(std::move(calls)) {}

  const char* Name() const override { return "lockstep.YieldFactory"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new YieldBetweenBlocks(calls_);
  }

 private:
  const YieldCalls calls_;
};

}  // namespace

YieldCalls SystemYieldCalls(rocksdb::Env& env) {
  return {.monotonic_nanos = [&env] { return env.NowNanos(); },
          .yield = [] { std::this_thread::yield(); }};
}

void AddBackgroundYield(rocksdb::ColumnFamilyOptions& column, YieldCalls calls) {
  column.table_properties_collector_factories.push_back(
      std::make_shared<YieldFactory>(std::move(calls)));
}

}  // namespace lockstep::store
