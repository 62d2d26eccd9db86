// Rows of Column::kSystem that wait in front of a real RocksDB.
#include "framework/store/deferred_rows.h"

#include <gtest/gtest.h>
#include <rocksdb/env.h>

#include <memory>
#include <string>

#include "framework/store/rocks_store.h"
#include "tests/framework/store/store_testing.h"

namespace lockstep::store {
namespace {

using machine::Column;

class DeferredRowsTest : public testing::Test {
 protected:
  DeferredRowsTest() {
    options_.env = rocksdb::Env::Default();
    options_.path = FreshDirectory();
    options_.write_buffer_bytes = size_t{256} * 1024;
  }

  // Closing writes nothing, so this is a crash.
  void Reopen(Fiber& fiber) {
    group_.reset();
    store_.reset();
    store_ = RocksStore::Open(fiber, options_).value();
    group_ = store_->Group(GroupId(1));
  }
  // Puts "count" into a column that is deferred and into one that is not.
  static absl::Status Count(Fiber& fiber, machine::GroupStore& group, int count,
                            size_t other_bytes = 0) {
    auto rows = group.Begin();
    rows->Put(Column::kSystem, "count", std::to_string(count));
    rows->Put(Column::kPrimary, "count", std::to_string(count));
    rows->Put(Column::kPrimary, "other", std::string(other_bytes, 'x'));
    return group.Commit(fiber, std::move(rows));
  }
  static std::string Counts(Fiber& fiber, const machine::StoreView& view) {
    return Read(fiber, view, Column::kSystem, "count").value_or("none") + "/" +
           Read(fiber, view, Column::kPrimary, "count").value_or("none");
  }
  void PutSystem(Fiber& fiber, const std::string& key, const std::string& value) {
    Change(fiber, *group_, [&](auto& rows) { rows.Put(Column::kSystem, key, value); });
  }

  RocksStoreOptions options_;
  std::unique_ptr<machine::OrderedStore> store_;
  std::unique_ptr<machine::GroupStore> group_;
};

TEST_F(DeferredRowsTest, OverwritesTakeNoRoom) {
  RunInFiber([&](Fiber& fiber) {
    Reopen(fiber);
    for (int i = 0; i < 1000; ++i) PutSystem(fiber, "key", std::string(100, 'x'));
    EXPECT_EQ(store_->DiskBytes(), 103U);
  });
}

TEST_F(DeferredRowsTest, TheFlushOfAFullBufferHoldsWholeCommitsOfAllGroups) {
  RunInFiber([&](Fiber& fiber) {
    Reopen(fiber);
    ASSERT_TRUE(Count(fiber, *store_->Group(GroupId(2)), 7).ok());
    ASSERT_TRUE(Count(fiber, *group_, 1).ok());
    ASSERT_TRUE(Count(fiber, *group_, 2, options_.write_buffer_bytes).ok());
    ASSERT_TRUE(Count(fiber, *group_, 3).ok());
    while (!group_->GetFlushed(fiber, "count").value()) fiber.Yield();
    Reopen(fiber);
    EXPECT_EQ(Counts(fiber, *group_->Snapshot()), "2/2");
    EXPECT_EQ(Counts(fiber, *store_->Group(GroupId(2))->Snapshot()), "7/7");
  });
}

TEST_F(DeferredRowsTest, AViewKeepsItsInstantThroughCommitsAndFlushes) {
  RunInFiber([&](Fiber& fiber) {
    Reopen(fiber);
    ASSERT_TRUE(Count(fiber, *group_, 1).ok());
    const auto view = group_->Snapshot();
    ASSERT_TRUE(Count(fiber, *group_, 2).ok());
    PutSystem(fiber, "later", "");
    ASSERT_TRUE(store_->Flush(fiber).ok());
    EXPECT_EQ(Counts(fiber, *view), "1/1");
    EXPECT_EQ(view->GetMany(fiber, Column::kSystem, {"count"}).value().front(), "1");
    EXPECT_EQ(Scan(fiber, *view, Column::kSystem), (Pairs{{"count", "1"}}));
  });
}

TEST_F(DeferredRowsTest, ACommitThatDefersNothingReplacesWhatWasDeferred) {
  RunInFiber([&](Fiber& fiber) {
    Reopen(fiber);
    const std::string large(DeferredRows::kBytesMax, 'x');
    PutSystem(fiber, "kept", "1");
    PutSystem(fiber, "large", "1");
    PutSystem(fiber, "large", large);
    PutSystem(fiber, "deleted", "1");
    Change(fiber, *group_, [](auto& rows) { rows.Delete(Column::kSystem, "deleted"); });
    ASSERT_TRUE(store_->Flush(fiber).ok());
    Reopen(fiber);
    EXPECT_EQ(Scan(fiber, *group_->Snapshot(), Column::kSystem),
              (Pairs{{"kept", "1"}, {"large", large}}));
  });
}

TEST_F(DeferredRowsTest, ChunksOfAnySizeHoldEachRowOnce) {
  RunInFiber([&](Fiber& fiber) {
    Reopen(fiber);
    for (const char* key : {"b", "c", "e"}) PutSystem(fiber, key, "flushed");
    ASSERT_TRUE(store_->Flush(fiber).ok());
    for (const char* key : {"f", "d", "b", "a"}) PutSystem(fiber, key, "");
    const auto view = group_->Snapshot();
    const Pairs all{{"a", ""}, {"b", ""}, {"c", "flushed"}, {"d", ""}, {"e", "flushed"}, {"f", ""}};
    for (size_t bytes = 0; bytes < 30; ++bytes) {
      Pairs found;
      for (std::string from;; from = found.back().first + '\0') {
        const auto rows = view->ReadRows(fiber, Column::kSystem, from, bytes).value();
        const auto walked = view->StoreView::ReadRows(fiber, Column::kSystem, from, bytes).value();
        EXPECT_EQ(rows.size(), walked.size()) << bytes;
        if (rows.empty()) break;
        for (const auto& [key, value] : rows) found.emplace_back(key, value);
      }
      EXPECT_EQ(found, all) << bytes;
    }
  });
}

// Without a thread for compactions, RocksDB stops writes once level 0 has too many files.
TEST_F(DeferredRowsTest, AFlushWaitsWhileRocksDbRefusesThem) {
  RunInFiber([&](Fiber& fiber) {
    Reopen(fiber);
    const int threads = options_.env->GetBackgroundThreads(rocksdb::Env::LOW);
    options_.env->SetBackgroundThreads(0, rocksdb::Env::LOW);
    int count = 0;
    for (; count < 100 && Count(fiber, *group_, count).ok(); ++count)
      CHECK_OK(store_->Flush(fiber));
    EXPECT_LT(count, 100);
    PutSystem(fiber, "waiting", "1");
    EXPECT_TRUE(store_->StartFlush().ok());

    absl::Status flushed = absl::UnknownError("under way");
    fiber::Scope scope(fiber.scheduler());
    scope.Spawn("flush", [&](Fiber& flushing) { flushed = store_->Flush(flushing); });
    fiber.SleepFor(Seconds(1));
    EXPECT_TRUE(absl::IsUnknown(flushed)) << flushed;
    EXPECT_EQ(Read(fiber, *group_->Snapshot(), Column::kSystem, "waiting"), "1");

    options_.env->SetBackgroundThreads(threads, rocksdb::Env::LOW);
    while (absl::IsUnknown(flushed)) fiber.SleepFor(Seconds(1));
    EXPECT_TRUE(flushed.ok()) << flushed;
    EXPECT_EQ(group_->GetFlushed(fiber, "waiting").value(), "1");
    EXPECT_EQ(group_->GetFlushed(fiber, "count").value(), std::to_string(count - 1));
  });
}

}  // namespace
}  // namespace lockstep::store
