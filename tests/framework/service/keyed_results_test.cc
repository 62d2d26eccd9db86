#include "framework/replica/keyed_results.h"

#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

class KeyedResults : public testing::Test {
 protected:
  // The result of an execution is its number.
  absl::StatusOr<std::string> Send(const replica::KeyedCommand& keyed) {
    std::string result;
    fiber::Scope scope(scheduler_);
    scope.Spawn("apply", [&](Fiber& fiber) {
      const auto apply = [&] { return absl::StrCat("#", ++executions_); };
      result = replica::ApplyKeyed(fiber, *rows_, keyed, apply, 1000).value();
      row_count_ = rows_->ReadRows(fiber, machine::Column::kSystem, "", SIZE_MAX)->size();
    });
    scheduler_.RunReady();
    return replica::DecodeKeyedResult(result);
  }

  fiber::Scheduler scheduler_;
  store::MemoryStore store_;
  std::unique_ptr<machine::GroupStore> group_ = store_.Group(GroupId(1));
  std::unique_ptr<machine::StoreTransaction> rows_ = group_->Begin();
  int executions_ = 0;
  size_t row_count_ = 0;
};

TEST_F(KeyedResults, OldKeysAndIdleSessionsGoAndBusySessionsStay) {
  ASSERT_TRUE(Send({"idle", 0}).ok() && Send({"busy", 0}).ok());
  for (uint64_t i = 1; i <= 200; ++i) {
    ASSERT_TRUE(Send({"busy", i}).ok() && Send({absl::StrCat(i)}).ok());
    EXPECT_LE(row_count_, 1 + 2 * (1000 / replica::kKeyedSlotOverheadBytes));
  }
  EXPECT_EQ(Send({"195"}).value(), "#390");
  EXPECT_EQ(Send({"1"}).value(), "#401");
  EXPECT_TRUE(Fails(Send({"idle", 1}), "has expired"));
}

TEST_F(KeyedResults, LateCopiesOfASessionChangeNothing) {
  ASSERT_TRUE(Send({"s", 0}).ok());
  EXPECT_EQ(Send({"s", 2}).value(), "#1");
  EXPECT_TRUE(Send({"s", 0}).ok());
  EXPECT_TRUE(Fails(Send({"s", 1}), "later sequence"));
  EXPECT_EQ(Send({"s", 2}).value(), "#1");
}

TEST_F(KeyedResults, ACommandRunsAgainUntilAResultIsFinal) {
  EXPECT_EQ(Send({.key = "k", .retry_prefix = "#"}).value(), "#1");
  EXPECT_EQ(Send({"k"}).value(), "#2");
  EXPECT_TRUE(Fails(Send({.key = "k", .retry_prefix = "#"}), "ALREADY_EXISTS"));
  EXPECT_EQ(Send({"k"}).value(), "#2");
}

}  // namespace
}  // namespace lockstep::service
