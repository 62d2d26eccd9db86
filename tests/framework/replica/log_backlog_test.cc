#include "framework/replica/log_backlog.h"

#include <gtest/gtest.h>

#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "framework/members/keys.h"
#include "framework/wire/codec.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/framework/log/log_test_support.h"
#include "tests/framework/replica/full_store.h"
#include "workloads/raft/support.h"

namespace lockstep::replica {
namespace {

// Three cores, of which node 1 leads; and node 1's log, store and applier, which do what they are
// told. Each request counts 100 bytes, and the leader's first entry 48.
class LogBacklogTest : public testing::Test, protected ApplySink {
 protected:
  static constexpr GroupId kLogged{4};
  static constexpr uint64_t kRetained = 1'000;
  static constexpr uint64_t kAnyNumber = std::numeric_limits<uint32_t>::max();

  class Machine final : public machine::StateMachine {
   public:
    absl::StatusOr<std::string> Apply(Fiber&, std::string_view, machine::ApplyContext&) override {
      return "";
    }
    absl::StatusOr<std::string> Query(Fiber&, std::string_view,
                                      const machine::StoreView&) override {
      return "";
    }
    absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  };

  LogBacklogTest() {
    CHECK_OK(bench_.Start());
    cluster_.Campaign(1);
    cluster_.Settle();
  }

  LogBacklog Make(raft::Raft& raft, uint64_t unapplied_max = kAnyNumber,
                  uint64_t retained = kRetained) {
    return {{kLogged, bench_.environment.fault_points, raft, applier_, *bench_.log, store_, *group_,
             snapshots_},
            retained,
            unapplied_max};
  }
  static LogOptions SmallSegments() {
    LogOptions options;
    options.segment_bytes = 1024;
    return options;
  }

  // The leader appends so many requests, which are not committed before it settles.
  void Append(int requests) {
    for (int i = 0; i < requests; ++i) cluster_.Propose(1, std::string(52, 'x'));
  }
  void Commit(int requests) {
    Append(requests);
    cluster_.Settle();
  }
  // With the leader's first entry that makes 100 bytes.
  void RoundUp() { cluster_.Propose(1, "xxxx"); }
  // What node 1 has applied is durable, and so are `unreported` entries after it.
  void Flush(uint64_t unreported = 0) {
    raft::SnapshotMeta flushed = cluster_.node(1).machine.Describe();
    flushed.index = flushed.index + unreported;
    RunInFiber([&](Fiber& fiber) {
      auto rows = group_->Begin();
      rows->Put(machine::Column::kSystem, kAppliedKey, wire::EncodeSnapshotMeta(flushed));
      CHECK_OK(group_->Commit(fiber, std::move(rows)));
      CHECK_OK(store_.Flush(fiber));
    });
  }
  // Whether a flush would let it forget more.
  static bool Compact(LogBacklog& backlog, LogPressure pressure = LogPressure::kNone) {
    bool wants_flush = false;
    RunInFiber([&](Fiber& fiber) { wants_flush = *backlog.Compact(fiber, pressure); });
    return wants_flush;
  }
  uint64_t Forgotten() { return cluster_.raft(1).snapshot().index.value(); }
  // Node 3 has 6 entries, the others 16, and all of them are flushed.
  void LetNode3Lag() {
    Commit(5);
    cluster_.Isolate(3);
    Commit(10);
    Flush();
  }

  void OnBatchApplied(raft::Index, std::vector<AppliedRequest>) override {}
  void OnSnapshotInstalled(const raft::SnapshotMeta&) override {}
  void OnPublished(raft::Index, const std::string&) override {}
  void OnMembersChanged() override {}

  LogBench bench_{SmallSegments()};
  SnapshotStore snapshots_{bench_.disk, "snapshots"};
  FullStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(kLogged);
  Machine machine_;
  Applier applier_{
      {kLogged, *group_, machine_, snapshots_, *this, bench_.environment.fault_points, nullptr},
      Meta(0, 0).configuration};
  raft::testing::Cluster cluster_{3};
};

TEST_F(LogBacklogTest, AFlushedBatchIsCutOnlyOnceRaftKnowsThatItIsApplied) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Commit(15);
  Append(1);
  Flush(/*unreported=*/1);
  Compact(backlog, LogPressure::kTooHigh);
  EXPECT_EQ(Forgotten(), 0U);
  cluster_.Settle();
  Compact(backlog, LogPressure::kTooHigh);
  EXPECT_EQ(Forgotten(), 17U);
}

TEST_F(LogBacklogTest, WhatIsNotFlushedFillsItAndAFlushMakesRoom) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Commit(39);
  EXPECT_FALSE(backlog.IsFull());
  Commit(1);
  EXPECT_TRUE(backlog.IsFull()) << "4 times what it retains";
  EXPECT_TRUE(Compact(backlog)) << "it wants a flush";
  EXPECT_TRUE(backlog.IsFull());
  Flush();
  EXPECT_FALSE(Compact(backlog));
  EXPECT_FALSE(backlog.IsFull());
  EXPECT_EQ(Forgotten(), 41u);
}

TEST_F(LogBacklogTest, AFullLeaderTakesWhatWasLetInBeforeAndUpkeepForLonger) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Commit(49);
  EXPECT_TRUE(backlog.IsFull());
  EXPECT_TRUE(backlog.MayAppend(/*is_upkeep=*/false));
  Commit(1);
  EXPECT_FALSE(backlog.MayAppend(/*is_upkeep=*/false));
  Commit(69);
  EXPECT_TRUE(backlog.MayAppend(/*is_upkeep=*/true));
  Commit(1);
  EXPECT_GE(cluster_.raft(1).log_bytes(), backlog.bytes_max());
  EXPECT_FALSE(backlog.MayAppend(/*is_upkeep=*/true));
}

TEST_F(LogBacklogTest, EntriesThatWaitToBeAppliedFillItHoweverSmallTheyAre) {
  LogBacklog backlog = Make(cluster_.raft(1), /*unapplied_max=*/10);
  Commit(9);
  EXPECT_FALSE(backlog.IsFull());
  Commit(1);
  EXPECT_TRUE(backlog.IsFull());
  Flush();
  RunInFiber([this](Fiber& fiber) { CHECK_OK(applier_.Recover(fiber, {})); });
  EXPECT_FALSE(backlog.IsFull()) << "they are applied";
}

TEST_F(LogBacklogTest, AFullShardFillsEachOfItsLogs) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Compact(backlog, LogPressure::kTooHigh);
  EXPECT_FALSE(backlog.IsFull());
  Compact(backlog, LogPressure::kFull);
  EXPECT_TRUE(backlog.IsFull());
  Compact(backlog);
  EXPECT_FALSE(backlog.IsFull());
}

TEST_F(LogBacklogTest, AFullFollowerHoldsOffEntriesAndNothingElse) {
  raft::AppendRequest append;
  append.entries = {raft::testing::MakeEntry(1, 100)};
  const raft::Message entries = raft::testing::MakeMessage(1, 2, 1, append);
  LogBacklog backlog = Make(cluster_.raft(2));
  Commit(59);
  EXPECT_FALSE(backlog.MustHoldOff(entries));
  Commit(1);
  EXPECT_TRUE(backlog.MustHoldOff(entries)) << "6 times what it retains";
  EXPECT_FALSE(backlog.MustHoldOff(raft::testing::MakeMessage(1, 2, 1, raft::AppendRequest{})));
  EXPECT_FALSE(backlog.MustHoldOff(raft::testing::MakeMessage(1, 2, 1, raft::Heartbeat{})));
}

// It may be what is to come that commits them, and only what is committed can be forgotten.
TEST_F(LogBacklogTest, AFollowerWithoutCommittedEntriesHoldsNothingOff) {
  std::vector<raft::Entry> past;
  for (uint64_t i = 1; i <= 60; ++i) {
    past.push_back(raft::testing::MakeEntry(1, i, std::string(52, 'x')));
  }
  raft::AppendRequest append;
  append.entries = {raft::testing::MakeEntry(1, 61)};
  const raft::Message next = raft::testing::MakeMessage(1, 2, 1, append);
  for (const uint64_t commit : {0U, 1U}) {
    raft::testing::Cluster fresh(3);
    fresh.Recreate(2, {raft::Term(1), NodeId(1), raft::Index(commit)}, past);
    EXPECT_EQ(Make(fresh.raft(2)).MustHoldOff(next), commit > 0);
  }
}

TEST_F(LogBacklogTest, SaysOnceThatItHasGrownFastUntilTheNextCompaction) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Commit(19);
  EXPECT_FALSE(backlog.HasGrownFast());
  Commit(1);
  EXPECT_TRUE(backlog.HasGrownFast()) << "twice what it retains";
  Commit(10);
  EXPECT_FALSE(backlog.HasGrownFast());
  Compact(backlog);
  Commit(10);
  EXPECT_FALSE(backlog.HasGrownFast());
  Commit(1);
  EXPECT_TRUE(backlog.HasGrownFast());
}

TEST_F(LogBacklogTest, AFullLogAsksForAnotherLookThoughItDoesNotGrow) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Commit(40);
  Compact(backlog);
  EXPECT_TRUE(backlog.HasGrownFast());
  Flush();
  Compact(backlog);
  Commit(1);
  EXPECT_FALSE(backlog.HasGrownFast());
}

TEST_F(LogBacklogTest, ManyEntriesAreFreedInStepsUnlessRequestsMayWaitForTheCut) {
  const auto pauses = [this](uint64_t retained, LogPressure pressure) {
    LogBacklog backlog = Make(cluster_.raft(1), kAnyNumber, retained);
    for (int i = 0; i < 30; ++i) Commit(100);
    Flush();
    bool has_paused = false;
    RunInFiber([&](Fiber& fiber) {
      const MonoTime begun = fiber.now();
      CHECK_OK(backlog.Compact(fiber, pressure).status());
      has_paused = fiber.now() > begun;
    });
    EXPECT_EQ(cluster_.raft(1).log_bytes(), 0U);
    return has_paused;
  };
  EXPECT_TRUE(pauses(200'000, LogPressure::kNone));
  EXPECT_FALSE(pauses(200'000, LogPressure::kFull));
  EXPECT_FALSE(pauses(kRetained, LogPressure::kNone));
}

TEST_F(LogBacklogTest, ASmallLogIsKeptUnlessTheShardHoldsTooMuch) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Commit(9);
  Flush();
  EXPECT_FALSE(Compact(backlog));
  EXPECT_EQ(Forgotten(), 0u);
  EXPECT_FALSE(Compact(backlog, LogPressure::kHigh));
  EXPECT_EQ(Forgotten(), 10u);
}

TEST_F(LogBacklogTest, WhatAFollowerIsAboutToNeedIsKeptUpToABound) {
  LogBacklog backlog = Make(cluster_.raft(1));
  LetNode3Lag();
  EXPECT_FALSE(Compact(backlog)) << "a flush would not help";
  Commit(64);
  Flush();
  Compact(backlog);
  EXPECT_EQ(Forgotten(), 0u);
  Commit(1);
  Flush();
  Compact(backlog);
  EXPECT_EQ(Forgotten(), 81u) << "more than 8 times what it retains";
}

TEST_F(LogBacklogTest, AShardThatHoldsFarTooMuchKeepsNothingForFollowers) {
  LogBacklog backlog = Make(cluster_.raft(1));
  LetNode3Lag();
  Compact(backlog, LogPressure::kHigh);
  EXPECT_EQ(Forgotten(), 0u);
  Compact(backlog, LogPressure::kTooHigh);
  EXPECT_EQ(Forgotten(), 16u);
}

TEST_F(LogBacklogTest, NothingIsKeptForAFollowerThatIsNotThere) {
  LogBacklog backlog = Make(cluster_.raft(1));
  LetNode3Lag();
  cluster_.RunTicks(300);
  ASSERT_EQ(cluster_.leader(), 1u);
  Compact(backlog);
  EXPECT_EQ(Forgotten(), 16u);
}

TEST_F(LogBacklogTest, TheFilesOfTheLogKeepWhatAFollowerLacksUntilItHasIt) {
  const auto is_there = [this](uint64_t index) {
    bool found = false;
    bench_.InFiber(
        [&](Fiber& fiber) { found = bench_.log->Read(fiber, kLogged, raft::Index(index)).ok(); });
    return found;
  };
  for (uint64_t i = 1; i <= 16; ++i) {
    bench_.Append(kLogged, Entries(i, 1, i, i));
    bench_.Pump();
  }
  LogBacklog backlog = Make(cluster_.raft(1));
  LetNode3Lag();
  Compact(backlog, LogPressure::kTooHigh);
  bench_.log->RecordCompactions();
  bench_.Pump();
  EXPECT_TRUE(is_there(6)) << "an append tells the term of what it follows";
  EXPECT_TRUE(is_there(7));
  cluster_.Heal();
  cluster_.RunTicks(50);
  ASSERT_EQ(cluster_.raft(3).last_index(), raft::Index(16));
  Compact(backlog);
  EXPECT_FALSE(is_there(7));
}

TEST_F(LogBacklogTest, ASnapshotWaitsForRequestsWhileTheLogGrowsNoFasterThanItIsSent) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Commit(10);
  Flush();
  Compact(backlog);
  ASSERT_EQ(Forgotten(), 11u);
  const raft::Index taken(11);
  EXPECT_FALSE(backlog.SnapshotMayWait(taken, 50, 100)) << "no request is in its way";
  // Half of the room that there is for what follows it.
  Append(30);
  EXPECT_TRUE(backlog.SnapshotMayWait(taken, 50, 100));
  EXPECT_FALSE(backlog.SnapshotMayWait(taken, 45, 100)) << "the log would be cut before it arrives";
  EXPECT_FALSE(backlog.SnapshotMayWait(taken, 100, 100));
  EXPECT_FALSE(backlog.SnapshotMayWait(taken - 1, 50, 100)) << "what follows it is gone already";
}

TEST_F(LogBacklogTest, CompactionAndFlushBeginExactlyAtTheirLimits) {
  LogBacklog backlog = Make(cluster_.raft(1));
  RoundUp();
  Commit(4);
  Flush();
  Commit(5);
  EXPECT_FALSE(Compact(backlog)) << "half of what it retains is not flushed";
  EXPECT_EQ(Forgotten(), 6u);
  EXPECT_TRUE(Compact(backlog, LogPressure::kHigh));
}

TEST_F(LogBacklogTest, WhatIsKeptForFollowersCountsTowardsTheBoundOfAll) {
  LogBacklog backlog = Make(cluster_.raft(1));
  RoundUp();
  LetNode3Lag();
  Commit(64);
  Flush();
  Compact(backlog);
  ASSERT_EQ(Forgotten(), 0u) << "exactly 8 times what it retains";
  Commit(39);
  EXPECT_TRUE(backlog.MayAppend(/*is_upkeep=*/false));
  Commit(1);
  EXPECT_FALSE(backlog.MayAppend(/*is_upkeep=*/true));
}

TEST_F(LogBacklogTest, AStagedSnapshotGoesOnceItsStateIsFlushed) {
  LogBacklog backlog = Make(cluster_.raft(1));
  bench_.disk.names["snapshots/g4-5.snap"] = std::make_shared<MemoryInode>();
  Commit(10);
  Compact(backlog);
  EXPECT_TRUE(bench_.disk.names.contains("snapshots/g4-5.snap"));
  Flush();
  Compact(backlog);
  EXPECT_FALSE(bench_.disk.names.contains("snapshots/g4-5.snap"));
}

TEST_F(LogBacklogTest, TheFilesKeepWhatTheLastFollowerLacksUnlessSpaceIsShort) {
  const auto first_kept = [this] {
    bench_.log->RecordCompactions();
    bench_.Pump();
    uint64_t index = 1;
    bench_.InFiber([&](Fiber& fiber) {
      while (index <= 16 && !bench_.log->Read(fiber, kLogged, raft::Index(index)).ok()) ++index;
    });
    return index;
  };
  for (uint64_t i = 1; i <= 16; ++i) {
    raft::Persist persist = Entries(i, 1, i, i);
    persist.entries = {Command(i, 1, std::string(1024, 'x'))};
    bench_.Append(kLogged, persist);
    bench_.Pump();
  }
  LogBacklog backlog = Make(cluster_.raft(1));
  LetNode3Lag();
  Compact(backlog, LogPressure::kTooHigh);
  EXPECT_EQ(first_kept(), 6u);
  store_.is_full = true;
  Compact(backlog);
  EXPECT_GT(first_kept(), 7u);
}

TEST_F(LogBacklogTest, ASnapshotThatTheQuorumNeedsDoesNotWait) {
  const LogBacklog backlog = Make(cluster_.raft(1));
  LetNode3Lag();
  cluster_.Compact(1);
  bool is_node_2_down = false;
  cluster_.set_drop(
      [&](const raft::Message& message) { return is_node_2_down && message.to == NodeId(2); });
  // The transfer to node 3 never ends.
  cluster_.set_observer([](raft::testing::Cluster& cluster, uint64_t id) {
    cluster.node(id).send_snapshot_to.clear();
  });
  cluster_.RunTicks(uint64_t{3} * raft::Options().election_ticks);
  Append(1);
  EXPECT_TRUE(backlog.SnapshotMayWait(raft::Index(16), 50, 100));
  is_node_2_down = true;
  cluster_.RunTicks(uint64_t{3} * raft::Options().election_ticks);
  ASSERT_EQ(cluster_.raft(1).role(), raft::Role::kLeader);
  ASSERT_LT(cluster_.raft(1).commit(), cluster_.raft(1).last_index());
  EXPECT_FALSE(backlog.SnapshotMayWait(raft::Index(16), 50, 100));
}

TEST_F(LogBacklogTest, ASnapshotWaitsWhileItKeepsPaceUntilTheRoomIsUsedUp) {
  LogBacklog backlog = Make(cluster_.raft(1));
  Append(59);
  EXPECT_TRUE(backlog.SnapshotMayWait(raft::Index(1), 251, 256));
  EXPECT_FALSE(backlog.SnapshotMayWait(raft::Index(1), 250, 256));
  Append(1);
  EXPECT_FALSE(backlog.SnapshotMayWait(raft::Index(1), 255, 256));
}

}  // namespace
}  // namespace lockstep::replica
