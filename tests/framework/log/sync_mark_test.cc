#include "framework/log/sync_mark.h"

#include <gtest/gtest.h>

#include "framework/log/log_names.h"
#include "framework/log/log_repair.h"
#include "sim/failing_disk.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

class SyncMarkTest : public testing::Test {
 protected:
  static constexpr LogIdentity kOwner{ClusterId(7), NodeId(3), ShardId(0)};

  SyncMarkTest() {
    bench_.options.mark_sync_delay = kMarkSyncDelay;
    bench_.Listen(kA);
    CHECK_OK(bench_.Start());
  }
  // One batch with entry `number` and a vote in the term of that number. No time passes.
  void Write(uint64_t number) {
    bench_.Append(kA, Entries(number, number, number, number));
    while (bench_.acks.size() < number) bench_.RunOne();
  }
  std::string& SegmentAt(uint64_t sequence) {
    return bench_.disk.names.at(PathIn("wal", SegmentName(sequence)))->bytes;
  }
  uint64_t MarkedBatch() {
    uint64_t batch = 0;
    bench_.InFiber(
        [&](Fiber& fiber) { batch = ReadSyncMark(fiber, bench_.disk, "wal", kOwner).batch; });
    return batch;
  }
  void ExpectRepairKeepsVote(uint64_t number) {
    ASSERT_TRUE(absl::IsDataLoss(bench_.Open()));
    bench_.InFiber([&](Fiber& fiber) {
      EXPECT_EQ(RepairLog(fiber, bench_.disk, "wal", kOwner, {kA}).status(), absl::OkStatus());
    });
    ASSERT_EQ(bench_.Open(), absl::OkStatus());
    const raft::HardState& state = bench_.recovered[kA].hard_state;
    EXPECT_TRUE(state.abstains);
    EXPECT_EQ(state.term, raft::Term(number));
    EXPECT_EQ(state.vote, NodeId(3));
    EXPECT_GT(bench_.log->last_batch(), number);
    bench_.Kill();
  }

  LogBench bench_;
};

TEST_F(SyncMarkTest, PrecedesTheAcknowledgementWithoutASecondSync) {
  Write(1);
  bench_.disk.operations.clear();
  Write(2);
  EXPECT_EQ(bench_.disk.operations,
            std::vector<std::string>{"write and sync wal/0000000000000001.log"});
  bench_.Kill();
  EXPECT_EQ(MarkedBatch(), 2U);
}

TEST_F(SyncMarkTest, EveryTruncationAfterAPowerLossIsRepaired) {
  for (uint64_t number = 1; number <= 3; ++number) Write(number);
  bench_.Pump();
  bench_.LosePower();
  const auto files = bench_.disk.Contents();
  for (size_t size = SegmentAt(1).size(); size-- > 0 && !HasFailure();) {
    SCOPED_TRACE(size);
    bench_.disk.SetContents(files);
    SegmentAt(1).resize(size);
    ExpectRepairKeepsVote(3);
  }
}

TEST_F(SyncMarkTest, OneFailedCallDoesNotHideIt) {
  Write(1);
  bench_.Kill();
  bench_.InFiber([&](Fiber& fiber) {
    for (int64_t good_calls = 0; good_calls < 10; ++good_calls) {
      sim::FailingDisk disk(bench_.disk, good_calls);
      EXPECT_EQ(ReadSyncMark(fiber, disk, "wal", kOwner).batch, 1U) << disk.failed_call();
    }
  });
}

TEST_F(SyncMarkTest, AnUnreadableMarkRefusesABrokenEnd) {
  for (const bool begins_segment : {false, true}) {
    const uint64_t number = begins_segment ? 3 : 2;
    if (!begins_segment) Write(1);
    Write(number);
    bench_.Kill();
    const auto intact = bench_.disk.Contents();
    std::string& segment = SegmentAt(number - 1);
    segment.replace(segment.size() - 8, 8, "????????");
    const auto broken = bench_.disk.Contents();
    for (const char* name : kSyncMarkNames) {
      bench_.disk.hook = [name](const std::string&, const std::string& path) {
        return path.ends_with(name) ? absl::PermissionDeniedError("EACCES") : absl::OkStatus();
      };
      EXPECT_TRUE(absl::IsFailedPrecondition(bench_.Open())) << name;
    }
    bench_.disk.hook = nullptr;
    bench_.disk.unreadable = {PathIn("wal", kSyncMarkNames[0]), 0};
    EXPECT_TRUE(absl::IsFailedPrecondition(bench_.Open()));
    EXPECT_EQ(bench_.disk.Contents(), broken);
    // The mark alone stops nothing.
    bench_.disk.SetContents(intact);
    ASSERT_EQ(bench_.Start(), absl::OkStatus());
    bench_.disk.unreadable = {};
  }
}

TEST_F(SyncMarkTest, AMissingLastSegmentIsRepaired) {
  Write(1);
  CHECK_OK(bench_.Start());
  Write(2);
  bench_.Kill();
  bench_.disk.names.erase(PathIn("wal", SegmentName(2)));
  ExpectRepairKeepsVote(2);
}

TEST_F(SyncMarkTest, AnUnreadableLastBatchIsRepaired) {
  for (uint64_t number = 1; number <= 4; ++number) Write(number);
  bench_.Kill();
  bench_.disk.unreadable = {PathIn("wal", SegmentName(1)), 512};
  ExpectRepairKeepsVote(4);
}

TEST_F(SyncMarkTest, ATornBatchIsCutAndCostsNoVote) {
  Write(1);
  bench_.Pump();
  bench_.disk.hook = [](const std::string&, const std::string&) {
    return absl::UnavailableError("power lost");
  };
  bench_.Append(kA, Entries(2, 2, 2, 2));
  bench_.Pump();
  bench_.disk.hook = nullptr;
  SegmentAt(1).resize(SegmentAt(1).size() - 40);
  ASSERT_EQ(bench_.Open(), absl::OkStatus());
  EXPECT_EQ(bench_.recovered[kA].entries.size(), 1U);
  EXPECT_FALSE(bench_.recovered[kA].hard_state.abstains);
}

TEST_F(SyncMarkTest, OutlastsFailedSyncsOfBothFiles) {
  int failures = 3;
  bench_.disk.hook = [&](const std::string& operation, const std::string&) {
    return operation == "sync" && failures-- > 0 ? absl::DataLossError("EIO") : absl::OkStatus();
  };
  Write(1);
  bench_.Pump();
  bench_.LosePower();
  EXPECT_LT(failures, 0);
  EXPECT_EQ(MarkedBatch(), 1U);
}

TEST_F(SyncMarkTest, ACorruptOrForeignMarkProvesNothing) {
  Write(1);
  const std::string bytes = bench_.disk.Contents().at(PathIn("wal", kSyncMarkNames[0]));
  ASSERT_TRUE(DecodeSyncMark(kOwner, bytes));
  EXPECT_FALSE(DecodeSyncMark({ClusterId(8), NodeId(3), ShardId(0)}, bytes));
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string flipped = bytes;
    flipped[i] ^= 1;
    EXPECT_FALSE(DecodeSyncMark(kOwner, flipped)) << i;
    EXPECT_FALSE(DecodeSyncMark(kOwner, bytes.substr(0, i))) << i;
  }
}

}  // namespace
}  // namespace lockstep::replica
