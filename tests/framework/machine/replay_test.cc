// A changed program meets entries that an earlier one has applied.
#include "framework/replica/outcome_records.h"
#include "sim/cluster/redeploy_drill.h"
#include "tests/framework/machine/machine_cluster.h"

namespace lockstep::replica {
namespace {

using testing::HasSubstr;

// It never flushes by itself.
Program Paying(const std::string& amount, const ReplayOptions& replay = {}) {
  return {.custom =
              [amount](machine::ApplyContext& context) {
                context.store().Put(machine::Column::kPrimary, "paid", amount);
                return "done";
              },
          .configure =
              [replay](NodeOptions& node) {
                node.replay = replay;
                node.log_bytes_max = kShardLogBytesMax;
              }};
}

class Replays : public MachineCluster {
 protected:
  static std::string TokenIn(const std::string& message) {
    const std::string flag = "--accept-replay ";
    const size_t begin = message.find(flag) + flag.size();
    return message.substr(begin, message.find(' ', begin) - begin);
  }
  void Pay(const Program& program) {
    Start(program);
    ASSERT_EQ(Propose(1, "custom"), "done");
    Settle();
  }
  // Node 3 has an entry without an outcome afterwards, as after a power loss.
  void PayUnrecorded() {
    Start(Paying("100", {.build = 1}));
    Restart(3, Paying("100", {.is_guarded = false}));
    ASSERT_EQ(Propose(1, "custom"), "done");
    Settle();
  }
  // Like a new member, the node then applies the whole log for the first time.
  void RestartWithoutOutcomes(uint64_t id, const Program& program) {
    RestartWithout("shard-0/outcomes", id, program);
  }
  absl::Status Drill(bool is_guarded, bool is_flushed) {
    std::map<runtime::Address, NodeOptions> options;
    Program program = Paying("100");
    program.configure = [&](NodeOptions& node) {
      node.replay.is_guarded = is_guarded;
      options[node.peer_advertise.at(0)] = node;
    };
    Pay(program);
    const raft::Index applied = Status(1).applied;
    sim::RedeployDrill drill;
    uint64_t id = 0;
    for (const auto& [address, own] : options) {
      cluster_->node(++id).Kill();
      drill.AddNode(cluster_->node(id), own);
    }
    return drill.Run(applied, is_flushed);
  }
};

TEST_F(Replays, AKillAtTheAcknowledgementLosesNoOutcome) {
  Start(Paying("100"));
  const uint64_t index = Status(1).applied.value() + 1;
  Call(1, [&](Fiber& fiber, GroupClient& client) {
    auto result = client.Propose(fiber, "custom", Deadline(fiber));
    cluster_->node(1).Kill();
    return result;
  });
  for (int start = 0; start < 2; ++start) {
    Restart(1, Paying("50"));
    EXPECT_THAT(Ended(1), HasSubstr(absl::StrCat("replay refused: the entry at index ", index,
                                                 " of group 1 (command of 6 bytes")));
  }
  Restart(1, Paying("100"));
  EXPECT_EQ(Read(1, "paid"), "100");
  ExpectAllVerified();
}

TEST_F(Replays, TheOnlyMemberWithTheOutcomeMakesTheOthersRefuse) {
  Start(Paying("100"));
  for (const uint64_t id : {2, 3}) Restart(id, Paying("100", {.is_guarded = false}));
  ASSERT_EQ(Propose(1, "custom"), "done");
  Settle();
  for (const uint64_t id : {1, 2, 3}) cluster_->node(id).Kill();
  RestartAll(Paying("50"));
  for (const uint64_t id : {1, 2, 3}) EXPECT_THAT(Ended(id), HasSubstr("writes other rows"));
  RestartAll(Paying("100"));
  EXPECT_EQ(Read(2, "paid"), "100");
  ExpectAllVerified();
}

TEST_F(Replays, AnotherResultIsRefused) {
  Pay({.custom = [](auto&) { return "done"; }});
  Restart(2, {.custom = [](auto&) { return "declined"; }});
  EXPECT_THAT(Ended(2), HasSubstr("returns another result"));
}

TEST_F(Replays, AnAcceptedReplayBecomesTheHistory) {
  Pay(Paying("100"));
  RestartAll(Paying("50"));
  RestartAll(Paying("50", {.accepted = {TokenIn(Ended(3))}}));
  RestartAll(Paying("50"));
  EXPECT_EQ(Read(1, "paid"), "50");
  ExpectAllVerified();
  Restart(3, Paying("100"));
  EXPECT_THAT(Ended(3), HasSubstr("writes other rows"));
}

TEST_F(Replays, AnotherBuildReplaysRecordedEntries) {
  Pay(Paying("100", {.build = 1}));
  RestartAll(Paying("100", {.build = 2}));
  ExpectAllVerified();
}

TEST_F(Replays, AnotherBuildNeedsItsOwnTokenForUnrecordedEntries) {
  PayUnrecorded();
  Restart(3, Paying("100", {.build = 2}));
  const std::string token = TokenIn(Ended(3));
  Restart(3, Paying("100", {.build = 3, .accepted = {token}}));
  EXPECT_THAT(Ended(3), HasSubstr("the program has changed since an unclean stop"));
  Restart(3, Paying("100", {.build = 2, .accepted = {token}}));
  ExpectAllVerified();
}

TEST_F(Replays, TheOldBuildReplaysUnrecordedEntriesAfterARefusal) {
  PayUnrecorded();
  Restart(3, Paying("50", {.build = 2}));
  EXPECT_THAT(Ended(3), HasSubstr("has no recorded outcome"));
  Restart(3, Paying("100", {.build = 1}));
  ExpectAllVerified();
}

TEST_F(Replays, ANewVersionReplaysUnrecordedEntriesAndCanBeDowngraded) {
  PayUnrecorded();
  Program next = Paying("100", {.build = 2});
  next.version = 2;
  Restart(3, next);
  ExpectAllVerified();
  Restart(3, Paying("100", {.build = 1}));
  ExpectAllVerified();
}

TEST_F(Replays, ALaterMajorityDoesNotShutOutTheLastCorrectMember) {
  Pay(Paying("100"));
  for (const uint64_t id : {1, 2}) RestartWithoutOutcomes(id, Paying("50"));
  for (int start = 0; start < 2; ++start) {
    EXPECT_EQ(Propose(3, "custom"), "done");
    EXPECT_EQ(Read(3, "paid"), "100");
    for (const uint64_t id : {1, 2}) EXPECT_THAT(Read(id, "paid"), HasSubstr("has diverged"));
    Restart(3, Paying("100"));
  }
  Restart(1, Paying("100"));
  EXPECT_EQ(Read(1, "paid"), "100");
  EXPECT_THAT(Read(2, "paid"), HasSubstr("has diverged"));
  Restart(2, Paying("100"));
  ExpectAllVerified();
}

TEST_F(Replays, AnOutvotedStateStaysOutThoughTheOnlyVoterInReachSharesIt) {
  Pay(Paying("100"));
  RestartWithoutOutcomes(1, Paying("50"));
  cluster_->node(3).Kill();
  RestartWithoutOutcomes(2, Paying("50"));
  Restart(1, Paying("50"));
  EXPECT_THAT(Read(1, "paid"), HasSubstr("has diverged"));
  RestartAll(Paying("100"));
  ExpectAllVerified();
}

TEST_F(Replays, ARepairNeedsOnlyOneMemberWithTheRightState) {
  Pay(Paying("100"));
  RestartWithoutOutcomes(1, Paying("50"));
  cluster_->node(3).Kill();
  Restart(1, Paying("100"));
  EXPECT_EQ(Read(1, "paid"), "100");
}

TEST_F(Replays, ARefusedRecoveryLeavesTheData) {
  compacts_ = true;
  Pay(Paying("100"));
  EXPECT_THAT(ForceNewClusterWith(Paying("50")),
              testing::ContainsRegex("replay refused.*the data is unchanged"));
  ASSERT_EQ(ForceNewClusterWith(Paying("100")), "OK");
  EXPECT_EQ(Read(1, "paid"), "100");
}

TEST_F(Replays, AServiceThatRefusesARecoveryWithoutOutcomesKeepsItsData) {
  compacts_ = true;
  const Program unguarded = Paying("100", {.is_guarded = false});
  Pay(unguarded);
  Program refusing = unguarded;
  refusing.configure = [unguarded](NodeOptions& node) {
    unguarded.configure(node);
    node.backup.finish_restore = [](Fiber&, RestoredGroups&) {
      return absl::FailedPreconditionError("groups are missing");
    };
  };
  EXPECT_THAT(ForceNewClusterWith(refusing),
              HasSubstr("groups are missing; the data is unchanged"));
  RestartAll(unguarded);
  EXPECT_EQ(Read(1, "paid"), "100");
}

TEST_F(Replays, TheDrillPassesWithTheGuard) { EXPECT_EQ(Drill(true, false), absl::OkStatus()); }

TEST_F(Replays, TheDrillFailsWithoutTheGuard) {
  EXPECT_THAT(Drill(false, false).ToString(), HasSubstr("was not refused"));
}

TEST_F(Replays, TheDrillFailsWithoutTheFlush) {
  EXPECT_THAT(Drill(true, true).ToString(), HasSubstr("after a clean stop"));
}

TEST(OutcomeRecords, ACutOrFlippedRecordIsDroppedWhole) {
  const std::vector<EntryOutcome> outcomes = {{1, 2}, {3, 4}};
  const auto read = [](std::string_view bytes) {
    ShardOutcomes groups;
    ReadOutcomeRecords(bytes, groups);
    return groups;
  };
  std::string bytes;
  AppendOutcomeRecord(GroupId(7), {.build = 9}, raft::Index(5), outcomes, bytes);
  const std::string first = bytes;
  AppendOutcomeRecord(GroupId(7), {.build = 8}, raft::Index(6), outcomes, bytes);
  EXPECT_EQ(read(bytes)[GroupId(7)],
            (GroupOutcomes{raft::Index(5), {{1, 2}, {1, 2}, {3, 4}}, {.build = 8}}));
  for (size_t at = first.size(); at < bytes.size(); ++at) {
    std::string flipped = bytes;
    flipped[at] ^= 1;
    EXPECT_EQ(read(flipped), read(first));
    EXPECT_EQ(read(bytes.substr(0, at)), read(first));
  }
}

}  // namespace
}  // namespace lockstep::replica
