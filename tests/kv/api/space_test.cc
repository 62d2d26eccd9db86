#include "kv/api/quota/space.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/kv/api/service_testing.h"

namespace lockstep::kv {
namespace {

using SpaceTest = ServiceTest;

TEST_F(SpaceTest, BeyondTheQuotaPutsAreRefusedAndTheAlarmIsRaised) {
  const std::string alarm = "/etcdserverpb.Maintenance/Alarm";
  group_.store_bytes = 10'000'000;
  for (const edge::GrpcStatus& status :
       {Call(kPut, PutOf("a", "1")), Call(kTxn, MakeTxn({PutOp("a", "1")}))}) {
    EXPECT_EQ(status.code, edge::GrpcCode::kResourceExhausted);
    EXPECT_EQ(status.message, "etcdserver: mvcc: database space exceeded");
  }
  EXPECT_EQ(group_.proposals, 1) << "the alarm is raised once";
  EXPECT_TRUE(Call(kTxn, MakeTxn({DeleteOp("a")})).ok());
  ASSERT_TRUE(Call("/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest()).ok());
  const auto status = Parsed<etcdserverpb::StatusResponse>();
  EXPECT_EQ(status.errors(0), "memberID:22 alarm:NOSPACE ");
  EXPECT_EQ(status.dbsizequota(), 10'000'000);

  etcdserverpb::AlarmRequest request;
  bool has_caught_up = false;
  group_.on_catch_up = [&] { has_caught_up = true; };
  ASSERT_TRUE(Call(alarm, request).ok());
  const auto raised = Parsed<etcdserverpb::AlarmResponse>();
  EXPECT_EQ(raised.header().member_id(), 22u);
  ASSERT_EQ(raised.alarms_size(), 1);
  EXPECT_EQ(raised.alarms(0).memberid(), 22u);
  EXPECT_TRUE(has_caught_up);

  group_.store_bytes = 0;
  EXPECT_TRUE(Call("/etcdserverpb.Maintenance/Defragment", etcdserverpb::DefragmentRequest()).ok());
  EXPECT_EQ(group_.compactions, 1);
  EXPECT_FALSE(Call(kPut, PutOf("a", "1")).ok()) << "the alarm stays until it is taken back";
  request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
  request.set_memberid(22);
  request.set_alarm(etcdserverpb::NOSPACE);
  ASSERT_TRUE(Call(alarm, request).ok());
  EXPECT_TRUE(Call(kPut, PutOf("a", "1")).ok());
}

TEST_F(SpaceTest, WithLittleSpaceOnItsDiskANodeDeletesAndPutsNothingUntilThereIsMore) {
  Serve({.disk_reserve_bytes = 1000});
  environment_.disk.free_bytes = 999;
  for (const edge::GrpcStatus& status :
       {Call(kPut, PutOf("a", "1")), Call(kTxn, MakeTxn({PutOp("a", "1")}))}) {
    EXPECT_EQ(status.code, edge::GrpcCode::kResourceExhausted);
  }
  EXPECT_EQ(group_.proposals, 0) << "no alarm for all";
  EXPECT_TRUE(Call(kTxn, MakeTxn({DeleteOp("a")})).ok());
  ASSERT_TRUE(Call("/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest()).ok());
  EXPECT_EQ(Parsed<etcdserverpb::StatusResponse>().errors(0),
            "memberID:22 alarm:NOSPACE (its disk) ");
  environment_.disk.free_bytes = 1000;
  EXPECT_TRUE(Call(kPut, PutOf("a", "1")).ok());
}

TEST_F(SpaceTest, LargeFilesDoNotFillTheQuotaButStoredVersionsDo) {
  Serve({.quota_bytes = 105'000});
  group_.store_bytes = 1'000'000;
  group_.counts_versions = true;
  const auto put = PutOf("a", std::string(10'000, 'v'));
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(Call(kPut, put).ok()) << i;
    kv_.Compact(Parsed<etcdserverpb::PutResponse>().header().revision());
  }
  // A compaction leaves the version at its revision and the one before.
  ASSERT_TRUE(Call("/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest()).ok());
  EXPECT_EQ(Parsed<etcdserverpb::StatusResponse>().dbsize() / 1000, 20);
  for (int i = 0; i < 8; ++i) ASSERT_TRUE(Call(kPut, put).ok()) << i;
  EXPECT_EQ(Call(kPut, put).message, kNoSpace.text);
}

TEST_F(SpaceTest, ValuesThatCompressCountAsTheirFilesDo) {
  Serve({.quota_bytes = 105'000});
  group_.store_bytes = 1000;
  group_.counts_versions = true;
  for (int i = 0; i < 30; ++i) ASSERT_TRUE(Call(kPut, PutOf("a", std::string(10'000, 'v'))).ok());
}

}  // namespace
}  // namespace lockstep::kv
