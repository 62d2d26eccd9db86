#include "framework/store/rocks_purge.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/merge_operator.h>

#include <atomic>
#include <memory>
#include <string>
#include <thread>

#include "framework/store/rocks_version.h"
#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

// Holds the first read of a merged row inside DB::Get.
class HeldRead final : public rocksdb::AssociativeMergeOperator {
 public:
  const char* Name() const override { return "HeldRead"; }
  bool Merge(const rocksdb::Slice&, const rocksdb::Slice*, const rocksdb::Slice&, std::string*,
             rocksdb::Logger*) const override {
    if (has_begun_.exchange(true)) return true;
    has_begun_.notify_all();
    may_end_.wait(false);
    return true;
  }
  void AwaitBeginning() const { has_begun_.wait(false); }
  void Release() {
    may_end_ = true;
    may_end_.notify_all();
  }

 private:
  mutable std::atomic<bool> has_begun_ = false;
  std::atomic<bool> may_end_ = false;
};

TEST(RocksPurge, EndsIfAPointReadWasTheLastUserOfAnOldTable) {
  const auto read = std::make_shared<HeldRead>();
  rocksdb::Options options;
  options.create_if_missing = true;
  options.max_manifest_file_size = 4096;
  options.merge_operator = read;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_EQ(FromRocks(rocksdb::DB::Open(options, FreshDirectory(), OutDb(db).get())),
            absl::OkStatus());
  ASSERT_TRUE(db->Put({}, "key", "old").ok());
  ASSERT_TRUE(db->Flush({}).ok());
  ASSERT_TRUE(db->Merge({}, "key", "new").ok());
  std::thread reading([&] {
    std::string value;
    EXPECT_TRUE(db->Get({}, "key", &value).ok());
  });
  read->AwaitBeginning();

  RocksReader::Handles handles;
  handles.fill(db->DefaultColumnFamily());
  const RocksReader reader(*db, handles, nullptr);
  const auto flush = [&](Fiber&) { return FromRocks(db->Flush({})); };
  const auto delete_row = [&](Fiber&, const std::string& key) {
    return FromRocks(db->Delete({}, key));
  };
  RunInFiber([&](Fiber& fiber) {
    fiber::Scope later(fiber.scheduler());
    later.Spawn("release", [&](Fiber& own) {
      own.SleepFor(Seconds(5));
      read->Release();
      reading.join();
    });
    EXPECT_EQ(PurgeRocksFiles(fiber, {reader, flush, delete_row}, fiber.now() + Seconds(600)),
              absl::OkStatus());
  });
}

}  // namespace
}  // namespace lockstep::store
