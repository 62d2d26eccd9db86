// More than nodes have room for: what they hold stays bounded, and who asks is told at once.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>

#include "framework/base/limits.h"
#include "framework/base/mutant_on.h"
#include "framework/replica/divergence_alarm.h"
#include "framework/replica/mutants.h"
#include "tests/sim/cluster/small_cluster.h"

namespace lockstep::sim::testing {
namespace {

constexpr uint64_t kRetained = 8 * 1024;
constexpr size_t kCommandBytes = 1000;
// What a follower takes at once, and an envelope.
constexpr uint64_t kAtOnce = 4096 + 200;
constexpr Duration kNever = Seconds(1'000'000);

// Small logs; node 3 leads only if it must, and may be one that never flushes.
SmallCluster::Adjust SmallLogs(Duration compaction, Duration compaction_of_third) {
  return [=](replica::NodeOptions& options) {
    const bool is_third = options.peer_advertise.front() == "n3:2380";
    options.log_bytes_retained = kRetained;
    options.compaction_interval = is_third ? compaction_of_third : compaction;
    options.raft.append_bytes_max = 4096;
    if (is_third) options.raft.first_election_ticks = 90;
  };
}

struct Answers final {
  uint64_t applied = 0;
  uint64_t refused = 0;
  uint64_t others = 0;
  Duration longest{0};
};

// So many clients of the node; each asks again as soon as it is answered, a refused one later.
void Load(SmallCluster& cluster, uint64_t id, int clients, Answers& answers) {
  for (int i = 0; i < clients; ++i) {
    cluster.Spawn(id, [&cluster, &answers, id](Fiber& fiber) {
      for (;;) {
        const MonoTime began = fiber.now();
        const auto answer = cluster.replica(id)->Propose(fiber, std::string(kCommandBytes, 'c'),
                                                         began + Seconds(5));
        answers.longest = std::max(answers.longest, fiber.now() - began);
        const bool is_refused = absl::IsResourceExhausted(answer.status());
        ++(answer.ok() ? answers.applied : is_refused ? answers.refused : answers.others);
        if (!answer.ok()) fiber.SleepFor(Milliseconds(20));
      }
    });
  }
}

// The most that a node holds of its log, while that long goes by.
uint64_t MostLog(SmallCluster& cluster, uint64_t id, Duration length) {
  uint64_t most = 0;
  const VirtualTime end = cluster.world().now() + length;
  while (cluster.world().now() < end) {
    cluster.world().RunFor(Milliseconds(5));
    most = std::max(most, cluster.replica(id)->held().log);
  }
  return most;
}

uint64_t AppliedAt(SmallCluster& cluster, uint64_t id) {
  return cluster.replica(id)->status().applied.value();
}

TEST(Overload, WhoAsksForMoreThanTheLogHasRoomForIsToldSoon) {
  // Nothing is ever flushed, so nothing of the log can be forgotten.
  SmallCluster cluster(1, SmallLogs(kNever, kNever));
  ASSERT_TRUE(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  Answers answers;
  for (uint64_t id = 1; id <= 3; ++id) Load(cluster, id, 8, answers);
  const uint64_t most = MostLog(cluster, cluster.LeaderOf(1), Seconds(3));
  cluster.EndWork();
  EXPECT_GE(answers.applied, limits::kLogFull * kRetained / (kCommandBytes + 200));
  EXPECT_GT(answers.refused, 100u);
  EXPECT_EQ(answers.others, 0u);
  EXPECT_LE(answers.longest, Milliseconds(2100)) << "what is no burst does not wait for a deadline";
  EXPECT_GE(most, limits::kLogFull * kRetained);
  EXPECT_LE(most, limits::kLogFull * kRetained + 24 * (kCommandBytes + 200));
}

TEST(Overload, ALogThatIsFlushedTakesAllThatComes) {
  SmallCluster cluster(1, SmallLogs(Milliseconds(40), Milliseconds(40)));
  ASSERT_TRUE(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  Answers answers;
  for (uint64_t id = 1; id <= 3; ++id) Load(cluster, id, 2, answers);
  cluster.world().RunFor(Seconds(3));
  cluster.EndWork();
  EXPECT_GT(answers.applied, 20 * limits::kLogFull * kRetained / kCommandBytes);
  EXPECT_EQ(answers.others, 0u);
}

TEST(Overload, TheLeadersLogDoesNotWaitForAFollowerThatIsFarBehind) {
  SmallCluster cluster(1, SmallLogs(Milliseconds(40), Milliseconds(40)));
  ASSERT_TRUE(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  const uint64_t leader = cluster.LeaderOf(1);
  const uint64_t follower = leader % 3 + 1;
  for (uint64_t id = 1; id <= 3; ++id) {
    if (id == follower) continue;
    cluster.network().CutBoth(cluster.node(id).host(), cluster.node(follower).host());
  }
  Answers answers;
  Load(cluster, leader, 4, answers);
  const uint64_t most = MostLog(cluster, leader, Seconds(5));
  cluster.EndWork();
  const uint64_t written = answers.applied * kCommandBytes;
  ASSERT_GT(written, 50 * kRetained) << "it has not fallen far behind";
  EXPECT_LE(most, limits::kLogHeldMax * kRetained + 8 * kCommandBytes);
  EXPECT_LT(AppliedAt(cluster, follower) + written / kCommandBytes / 2, AppliedAt(cluster, leader));
  cluster.network().RestoreAll();
  EXPECT_TRUE(cluster.RunUntil(Seconds(10), [&] {
    return AppliedAt(cluster, follower) == AppliedAt(cluster, leader);
  })) << "it comes back, by a snapshot";
}

// Keeps what it is told.
class DiaryMachine final : public NullMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber&, std::string_view command,
                                    machine::ApplyContext& context) override {
    context.store().Put(machine::Column::kPrimary, absl::StrCat(context.index()),
                        std::string(command));
    return std::string("applied");
  }
};

// How many snapshots a follower gets that was cut off for a while.
uint64_t SnapshotsAfterAwayTime(uint64_t log_for_followers) {
  SmallCluster cluster(1, [=](replica::NodeOptions& options) {
    SmallLogs(Milliseconds(40), Milliseconds(40))(options);
    options.log_bytes_retained = 4 * kRetained;
    options.log.segment_bytes = 64 * 1024;
    options.log.followers_bytes_max = log_for_followers;
    options.make_machine = [] { return std::make_unique<DiaryMachine>(); };
  });
  CHECK(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  const uint64_t leader = cluster.LeaderOf(1);
  const uint64_t follower = leader % 3 + 1;
  for (uint64_t id = 1; id <= 3; ++id) {
    if (id == follower) continue;
    cluster.network().CutBoth(cluster.node(id).host(), cluster.node(follower).host());
  }
  Answers answers;
  Load(cluster, leader, 4, answers);
  cluster.world().RunFor(Milliseconds(200));
  const uint64_t behind = AppliedAt(cluster, leader) - AppliedAt(cluster, follower);
  CHECK_GT(behind * kCommandBytes, 4 * limits::kLogHeldMax * kRetained);
  cluster.EndWork();
  cluster.network().RestoreAll();
  cluster.Spawn(leader, [&](Fiber& fiber) {
    for (;;) {
      (void)cluster.replica(leader)->Propose(fiber, std::string(kCommandBytes, 'c'),
                                             fiber.now() + Seconds(5));
      fiber.SleepFor(Milliseconds(2));
    }
  });
  const uint64_t then = AppliedAt(cluster, leader);
  CHECK(cluster.RunUntil(Seconds(5), [&] { return AppliedAt(cluster, follower) >= then; }));
  cluster.EndWork();
  cluster.world().RunFor(Seconds(2));
  // The log records its last cut only with the next batch.
  cluster.Spawn(leader, [&](Fiber& fiber) {
    CHECK_OK(cluster.replica(leader)->Propose(fiber, "c", fiber.now() + Seconds(1)).status());
  });
  cluster.world().RunFor(Seconds(1));
  CHECK_EQ(AppliedAt(cluster, follower), AppliedAt(cluster, leader));
  CHECK_LE(cluster.shard(leader)->log().stats().segments, 2u) << "nobody lacks anything any more";
  return cluster.counter().snapshots;
}

TEST(Overload, WhatTheLeaderHasForgottenComesFromItsDisk) {
  EXPECT_EQ(SnapshotsAfterAwayTime(uint64_t{64} << 20), 0u);
  EXPECT_GE(SnapshotsAfterAwayTime(0), 1u);
}

// Cut off until it needs a snapshot, the follower gets one, slowly, while requests go on.
TEST(Overload, ASnapshotArrivesBeforeTheLogBehindItIsCut) {
  SmallCluster cluster(1, [](replica::NodeOptions& options) {
    SmallLogs(Milliseconds(40), Milliseconds(40))(options);
    options.snapshots.chunk_bytes = 100;
    options.snapshots.bytes_per_second = 10'000;
  });
  ASSERT_TRUE(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  const uint64_t leader = cluster.LeaderOf(1);
  const uint64_t follower = leader % 3 + 1;
  const uint64_t other = 6 - leader - follower;
  cluster.network().CutBoth(cluster.node(leader).host(), cluster.node(follower).host());
  cluster.network().CutBoth(cluster.node(other).host(), cluster.node(follower).host());
  Answers answers;
  Load(cluster, leader, 4, answers);
  cluster.world().RunFor(Seconds(5));
  cluster.EndWork();
  ASSERT_GT(answers.applied * kCommandBytes, 50 * kRetained);
  cluster.network().RestoreAll();
  cluster.Spawn(leader, [&](Fiber& fiber) {
    for (;;) {
      (void)cluster.replica(leader)->Propose(fiber, std::string(kCommandBytes, 'c'),
                                             fiber.now() + Seconds(5));
      fiber.SleepFor(Milliseconds(50));
    }
  });
  const VirtualTime began = cluster.world().now();
  EXPECT_TRUE(cluster.RunUntil(
      Seconds(30), [&] { return AppliedAt(cluster, follower) + 5 > AppliedAt(cluster, leader); }));
  EXPECT_GT(cluster.world().now() - began, Milliseconds(500)) << "it is slow";
  cluster.world().RunFor(Seconds(3));
  EXPECT_GT(AppliedAt(cluster, follower) + 5, AppliedAt(cluster, leader));
  EXPECT_EQ(cluster.counter().snapshots, 1u) << "the first one was in time";
  cluster.EndWork();
}

// Node 3 never flushes, so whatever its log holds stays there.
uint64_t MostLogOfFollowerThatIsStuck(uint64_t* applied) {
  SmallCluster cluster(1, SmallLogs(Milliseconds(40), kNever));
  CHECK(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  CHECK_NE(cluster.LeaderOf(1), 3u);
  Answers answers;
  Load(cluster, cluster.LeaderOf(1), 4, answers);
  const uint64_t most = MostLog(cluster, 3, Seconds(5));
  cluster.EndWork();
  *applied = answers.applied;
  return most;
}

TEST(Overload, AFollowerThatCannotForgetTakesNoMore) {
  uint64_t applied = 0;
  const uint64_t most = MostLogOfFollowerThatIsStuck(&applied);
  EXPECT_GE(most, limits::kLogFullForFollowers * kRetained);
  EXPECT_LE(most, limits::kLogFullForFollowers * kRetained + kAtOnce);
  EXPECT_GT(applied * kCommandBytes, 50 * kRetained) << "the others go on without it";
}

class GatedMachine final : public NullMachine {
 public:
  explicit GatedMachine(const bool& is_closed) : is_closed_(is_closed) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    while (is_closed_) fiber.SleepFor(Milliseconds(10));
    return NullMachine::Apply(fiber, command, context);
  }

 private:
  const bool& is_closed_;
};

bool ProposeOne(SmallCluster& cluster, uint64_t id) {
  std::optional<bool> is_applied;
  cluster.Spawn(id, [&](Fiber& fiber) {
    const std::string command(kCommandBytes, 'c');
    is_applied = cluster.replica(id)->Propose(fiber, command, fiber.now() + Seconds(20)).ok();
  });
  cluster.RunUntil(Seconds(30), [&] { return is_applied.has_value(); });
  cluster.EndWork();
  return is_applied.value_or(false);
}

// Node 3 applies nothing until its log is full and it lacks so many entries. Then the leader dies.
// Node 3 may apply again only with the word of the next leader, which needs it for its quorum.
// Returns whether that leader still had the entries. `earlier` commands shift where logs are cut.
bool FailOverBesideFullLog(int earlier, uint64_t lacking) {
  bool is_closed = false;
  SmallCluster cluster(1, [&](replica::NodeOptions& options) {
    SmallLogs(Milliseconds(40), Milliseconds(40))(options);
    options.is_new_cluster = true;
    options.replay.build = 1;
    options.replay.compares_builds = true;
    if (options.peer_advertise.front() == "n3:2380")
      options.make_machine = [&] { return std::make_unique<GatedMachine>(is_closed); };
  });
  CHECK(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  const uint64_t leader = cluster.LeaderOf(1);
  CHECK_NE(leader, 3U);
  const uint64_t heir = 3 - leader;
  for (int i = 0; i < earlier; ++i) CHECK(ProposeOne(cluster, leader));
  cluster.world().RunFor(Seconds(3));
  CHECK(replica::DivergenceAlarm::Of(*cluster.replica(3)).builds().has_group_build());
  is_closed = true;
  const raft::Raft& full = cluster.replica(3)->raft();
  const raft::Raft& next = cluster.replica(heir)->raft();
  while (next.last_index() < full.last_index() + lacking) {
    CHECK(ProposeOne(cluster, leader));
    cluster.world().RunFor(Milliseconds(50));
  }
  EXPECT_GT(next.snapshot().index, full.applied() + 1) << "the heir still has the outcomes";
  const bool has_entries = next.snapshot().index <= full.last_index();

  cluster.node(leader).Kill();
  cluster.world().RunFor(Seconds(3));
  is_closed = false;
  EXPECT_TRUE(ProposeOne(cluster, heir));
  EXPECT_TRUE(ProposeOne(cluster, 3));
  return has_entries;
}

TEST(Overload, AFollowerWithAFullLogDoesNotStopTheNextLeader) {
  int from_the_log = 0;
  for (int earlier = 0; earlier < 4; ++earlier)
    from_the_log += FailOverBesideFullLog(earlier, 1) ? 1 : 0;
  EXPECT_GT(from_the_log, 0);
  EXPECT_FALSE(FailOverBesideFullLog(0, 20));
}

TEST(Overload, PlantedBugHasAFollowerTakeAllThatComes) {
  mutant::Plant(mutant::kM181FollowerTakesAll);
  uint64_t applied = 0;
  const uint64_t most = MostLogOfFollowerThatIsStuck(&applied);
  mutant::Plant(mutant::Id::kNone);
  EXPECT_GT(most, 2 * limits::kLogFullForFollowers * kRetained);
}

TEST(Overload, PlantedBugHasALeaderTakeAllThatComes) {
  mutant::Plant(mutant::kM180FullLogTakesMore);
  SmallCluster cluster(1, SmallLogs(kNever, kNever));
  ASSERT_TRUE(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  Answers answers;
  Load(cluster, cluster.LeaderOf(1), 8, answers);
  const uint64_t most = MostLog(cluster, cluster.LeaderOf(1), Seconds(3));
  cluster.EndWork();
  mutant::Plant(mutant::Id::kNone);
  EXPECT_GT(most, limits::kLogFull * kRetained + 8 * (kCommandBytes + 200));
}

}  // namespace
}  // namespace lockstep::sim::testing
