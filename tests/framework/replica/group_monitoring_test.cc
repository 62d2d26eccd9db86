// What monitors and oracles are told by real replicas, and what the simulator's fault points do.
#include <gtest/gtest.h>

#include <memory>
#include <numeric>
#include <string>

#include "tests/framework/replica/full_store.h"
#include "tests/framework/replica/replica_group.h"

namespace lockstep::replica {
namespace {

struct CountingObserver final : ReplicaObserver {
  void OnStarted(GroupId, const raft::Raft&) override { ++starts; }
  void OnStep(GroupId, const raft::Raft&, const raft::Effects& effects) override {
    if (effects.persist) issued = effects.persist->id;
  }
  void OnDurable(GroupId, raft::WriteId id) override { durable = id; }
  void OnSend(GroupId, const raft::Message&) override { ++messages; }
  void OnReceive(GroupId, const raft::Message&) override { ++messages; }
  void OnApplied(GroupId, const raft::Entry&, std::string_view result) override {
    results += result;
  }
  void OnInstalled(GroupId, const raft::SnapshotMeta& meta) override { installed = meta.index; }

  int starts = 0;
  int messages = 0;
  raft::WriteId issued;
  raft::WriteId durable;
  raft::Index installed;
  std::string results;
};

uint64_t BatchesOf(GroupNode& node) {
  const base::Histogram times = node->counts().commit_times;
  return std::accumulate(times.counts().begin(), times.counts().end(), uint64_t{0});
}

TEST(GroupMonitoring, AnObserverSeesEveryMessageWriteResultAndSnapshot) {
  CountingObserver seen;
  ReplicaGroup group;
  group[3].LosePower();
  ASSERT_EQ(group.Propose(1, std::string(8000, '.')), "");
  group[1].Compact();
  int messages = 0;
  group.loses = [&](const Parcel& parcel) {
    messages += !parcel.is_forward() && (parcel.from == 3 || parcel.to == 3) ? 1 : 0;
    return false;
  };
  group[3].observer = &seen;
  CHECK_OK(group[3].Start());
  ASSERT_EQ(group.Read(3, Consistency::kLinearizable, Seconds(5)), "");
  group.MakeLeader(3);
  group[3]->SendFromLog(NodeId(2), {});
  ASSERT_EQ(group.Propose(3, "a"), "a");
  EXPECT_EQ(seen.starts, 1);
  EXPECT_EQ(seen.messages, messages);
  EXPECT_GT(seen.durable, raft::WriteId(0));
  EXPECT_EQ(seen.durable, seen.issued);
  EXPECT_EQ(seen.installed, group[1]->raft().snapshot().index);
  EXPECT_EQ(seen.results, "a");
}

TEST(GroupMonitoring, PendingRequestsAndBatchesAreCounted) {
  ReplicaGroup group(3, [](ReplicaOptions& options) { options.slow_apply = Milliseconds(200); });
  const uint64_t before = BatchesOf(group[2]);
  group[3].faults = {"applier.full_batch"};
  const auto outcome = group.BeginProposal(2, "~");
  EXPECT_EQ(group[2]->counts().pending_proposals, 1u);
  EXPECT_TRUE(group.Finish(outcome).ok());
  EXPECT_EQ(group[2]->counts().slow_applies, 0u) << "it took exactly the limit";
  EXPECT_EQ(BatchesOf(group[2]), before + 1);
  EXPECT_EQ(BatchesOf(group[3]), before + 2) << "the registration, then the command";
}

TEST(GroupMonitoring, ARoundOfMoreThanHalfASecondIsASlowRead) {
  ReplicaGroup group(3, [](ReplicaOptions& options) { options.raft.election_ticks = 100; });
  for (const int milliseconds : {500, 510}) {
    group.Hold([](const Parcel& parcel) { return parcel.to == 1; });
    group[1].Spawn([&](Fiber& fiber) { CHECK_OK(group[1]->CatchUp(fiber, kNoDeadline)); });
    group.Pass(Milliseconds(milliseconds));
    group.Release();
    EXPECT_EQ(group[1]->counts().slow_reads, milliseconds > 500 ? 1u : 0u);
  }
}

TEST(GroupMonitoring, AStalledDiskIsCounted) {
  ReplicaGroup group;
  group.loses = [](const Parcel& parcel) { return parcel.As<raft::TimeoutNow>() != nullptr; };
  group[1].FillDisk(true);
  group.BeginProposal(1, ".");
  EXPECT_TRUE(group.Await([&] { return group[1]->status().disk_stalls == 1; }));
}

TEST(GroupMonitoring, AStoreWithoutSpaceIsInTheStatus) {
  ReplicaGroup group(1);
  group[1].LosePower();
  auto store = std::make_unique<FullStore>();
  store->is_full = true;
  group[1].store = std::move(store);
  CHECK_OK(group[1].Start());
  EXPECT_TRUE(group[1]->status().no_space);
  EXPECT_TRUE(group[1]->status().store_no_space);
}

TEST(GroupMonitoring, OnlyAnEagerCompactionFlushesASmallLogAndCutsItPastAFollower) {
  ReplicaGroup group;
  group[3].is_connected = false;
  ASSERT_EQ(group.Propose(1, "a"), "a");
  const auto compact = [](Fiber& fiber, Replica& replica) {
    CHECK_OK(replica.CompactLog(fiber, LogPressure::kNone));
    return replica.raft().snapshot().index;
  };
  EXPECT_EQ(group.Do(1, compact), raft::Index(0));
  group[1].faults = {"replica.eager_compaction"};
  EXPECT_EQ(group.Do(1, compact), raft::Index(0)) << "nothing was flushed before";
  EXPECT_EQ(group.Do(1, compact), group[1]->status().applied);
}

}  // namespace
}  // namespace lockstep::replica
