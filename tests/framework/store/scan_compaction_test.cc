// Scans over overwritten and deleted rows, in the real RocksDB with its own threads.
#include "framework/store/scan_compaction.h"

#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/perf_context.h>

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/store/rocks_store.h"
#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

class ScanCompactionTest : public testing::Test {
 protected:
  static constexpr uint64_t kKeys = 4000;
  // The flush and the compaction run meanwhile; ten scans ask for them.
  static constexpr int kScansMax = 5000;

  ScanCompactionTest() {
    options_.env = rocksdb::Env::Default();
    options_.path = FreshDirectory();
  }

  void Use(absl::StatusOr<std::unique_ptr<machine::OrderedStore>> opened) {
    CHECK_OK(opened.status());
    store_ = *std::move(opened);
    group_ = store_->Group(GroupId(1));
  }
  void Close() {
    group_.reset();
    store_.reset();
  }
  void PutAll(Fiber& fiber, const std::string& value) {
    Change(fiber, *group_, [&](machine::StoreTransaction& changes) {
      for (uint64_t i = 0; i < kKeys; ++i) changes.Put(kColumn, absl::StrCat("key", i), value);
      changes.Put(machine::Column::kSystem, "newest", value);
    });
  }
  void DeleteAll(Fiber& fiber) {
    Change(fiber, *group_, [&](machine::StoreTransaction& changes) {
      for (uint64_t i = 0; i < kKeys; ++i) changes.Delete(kColumn, absl::StrCat("key", i));
    });
  }
  // How many rows RocksDB steps over in a scan, which must find `keys` rows with this value.
  uint64_t CostOfScan(Fiber& fiber, const machine::StoreView& view, uint64_t keys,
                      const std::string& value) {
    const uint64_t before = ScanCompaction::RowsPassed(*rocksdb::get_perf_context());
    const Pairs rows = Scan(fiber, view, kColumn);
    CHECK_EQ(rows.size(), keys);
    for (const auto& row : rows) CHECK_EQ(row.second, value);
    return ScanCompaction::RowsPassed(*rocksdb::get_perf_context()) - before;
  }
  bool ScansBecomeCheap(Fiber& fiber, uint64_t keys, const std::string& value) {
    for (int i = 0; i < kScansMax; ++i) {
      if (CostOfScan(fiber, *group_->Snapshot(), keys, value) <= keys) return true;
    }
    return false;
  }
  // Scans until twice as many rows were skipped as ask for a compaction.
  void SkipMany(Fiber& fiber, const machine::StoreView& view, const std::string& value) {
    for (uint64_t skipped = 0; skipped < 2 * ScanCompaction::kSkippedMin;) {
      const uint64_t cost = CostOfScan(fiber, view, kKeys, value);
      ASSERT_GT(cost, kKeys);
      skipped += cost - kKeys;
    }
  }
  // Leaves one version of each key, below level 0.
  void FillLowerLevel(Fiber& fiber) {
    for (int i = 0; i < 2; ++i) {
      PutAll(fiber, "old");
      CHECK_OK(store_->Flush(fiber));
    }
    CHECK(ScansBecomeCheap(fiber, kKeys, "old"));
  }

  static constexpr machine::Column kColumn = machine::Column::kPrimary;
  RocksStoreOptions options_;
  std::unique_ptr<machine::OrderedStore> store_;
  std::unique_ptr<machine::GroupStore> group_;
};

TEST_F(ScanCompactionTest, OverwrittenRowsLeaveMemoryAndFiles) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    FillLowerLevel(fiber);
    PutAll(fiber, "in a file");
    CHECK_OK(store_->Flush(fiber));
    for (int i = 0; i < 3; ++i) PutAll(fiber, "new");
    EXPECT_EQ(CostOfScan(fiber, *group_->Snapshot(), kKeys, "new"), 5 * kKeys);
    EXPECT_TRUE(ScansBecomeCheap(fiber, kKeys, "new"));
  });
}

TEST_F(ScanCompactionTest, OverwrittenRowsLeaveAYoungStore) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    // Too few files for RocksDB to compact by itself, and nothing in memory.
    for (const char* const value : {"old", "newer", "new"}) {
      PutAll(fiber, value);
      CHECK_OK(store_->Flush(fiber));
    }
    EXPECT_TRUE(ScansBecomeCheap(fiber, kKeys, "new"));
  });
}

TEST_F(ScanCompactionTest, OneRequestIsEnoughForMemoryAndFiles) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    FillLowerLevel(fiber);
    for (int i = 0; i < 3; ++i) PutAll(fiber, "new");
    // Each scan skips three rows for each key. The last one finds the account full.
    for (uint64_t skipped = 0; skipped < ScanCompaction::kSkippedMin + 3 * kKeys;
         skipped += 3 * kKeys) {
      CostOfScan(fiber, *group_->Snapshot(), kKeys, "new");
    }
    // Walks of a transaction ask for nothing.
    int scans = 0;
    while (scans < kScansMax && CostOfScan(fiber, *group_->Begin(), kKeys, "new") > kKeys) ++scans;
    EXPECT_LT(scans, kScansMax);
  });
}

TEST_F(ScanCompactionTest, DeletedRowsLeave) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    FillLowerLevel(fiber);
    DeleteAll(fiber);
    EXPECT_EQ(CostOfScan(fiber, *group_->Snapshot(), 0, ""), 2 * kKeys);
    EXPECT_TRUE(ScansBecomeCheap(fiber, 0, ""));
  });
}

TEST_F(ScanCompactionTest, OneDefragmentationTakesDeletionsThatAreInMemory) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    FillLowerLevel(fiber);
    DeleteAll(fiber);
    CHECK_OK(store_->StartCompaction());
    // Walks of a transaction ask for nothing.
    int scans = 0;
    while (scans < kScansMax && CostOfScan(fiber, *group_->Begin(), 0, "") > 0) ++scans;
    EXPECT_LT(scans, kScansMax);
  });
}

TEST_F(ScanCompactionTest, APinnedViewKeepsItsRows) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    FillLowerLevel(fiber);
    const std::unique_ptr<machine::StoreView> pinned = group_->Snapshot();
    PutAll(fiber, "new");
    for (int i = 0; i < 2; ++i) SkipMany(fiber, *group_->Snapshot(), "new");
    CostOfScan(fiber, *pinned, kKeys, "old");
    EXPECT_TRUE(store_->health().ok());
  });
}

TEST_F(ScanCompactionTest, ScansThatSkipNothingAskForNothing) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    PutAll(fiber, "only");
    for (uint64_t rows = 0; rows < 3 * ScanCompaction::kSkippedMin; rows += kKeys) {
      ASSERT_EQ(CostOfScan(fiber, *group_->Snapshot(), kKeys, "only"), kKeys);
    }
    EXPECT_EQ(*group_->GetFlushed(fiber, "newest"), std::nullopt);
  });
}

TEST_F(ScanCompactionTest, AStoreForReadingStaysAsItIs) {
  RunInFiber([&](Fiber& fiber) {
    Use(RocksStore::Open(fiber, options_));
    FillLowerLevel(fiber);
    for (int i = 0; i < 2; ++i) {
      PutAll(fiber, "same");
      CHECK_OK(store_->Flush(fiber));
    }
    Close();
    Use(RocksStore::OpenReadOnly(options_));
    SkipMany(fiber, *group_->Snapshot(), "same");
    EXPECT_EQ(CostOfScan(fiber, *group_->Snapshot(), kKeys, "same"), 3 * kKeys);
    EXPECT_TRUE(store_->health().ok());
  });
}

}  // namespace
}  // namespace lockstep::store
