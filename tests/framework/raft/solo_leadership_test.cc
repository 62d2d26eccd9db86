// When one leader hands over or steps down, and to whom.
#include <gtest/gtest.h>

#include "tests/framework/raft/solo.h"

namespace lockstep::raft::testing {
namespace {

HeartbeatReply WithPriority(uint32_t priority) {
  HeartbeatReply reply;
  reply.priority = priority;
  return reply;
}

bool IsHandingOver(Solo& solo) {
  solo.Run(solo.raft.ProposeConfiguration(Configuration(), 0));
  return solo.proposed.refusal == ProposeRefusal::kTransferring;
}

// Until the leader begins a hand-over, while these peers tell that priority; 0: it does not.
uint64_t TicksUntilYielding(Solo& solo, const std::vector<uint64_t>& peers, uint64_t most = 600) {
  for (uint64_t ticks = 1; ticks <= most; ++ticks) {
    solo.TickWith(1, peers, WithPriority(1));
    if (IsHandingOver(solo)) return ticks;
  }
  return 0;
}

TEST(HandOver, OnlyALeaderHandsOverAndOnlyToAVoter) {
  Solo solo(WithLog({}, WithLearners({1, 2, 3}, {4})));
  solo.Run(solo.raft.TransferLeadership(N(2)));
  EXPECT_TRUE(solo.sent.empty());
  solo.Lead();
  solo.Run(solo.raft.TransferLeadership(N(4)));
  EXPECT_FALSE(IsHandingOver(solo));
}

TEST(HandOver, EachHeirGetsOneElectionTimeoutHoweverOftenItIsNamed) {
  Solo solo;
  solo.Lead();
  for (const uint64_t heir : {2, 3}) {
    solo.Run(solo.raft.TransferLeadership(N(heir)));
    solo.TickWith(99, {2, 3});
    EXPECT_TRUE(IsHandingOver(solo));
    solo.Run(solo.raft.TransferLeadership(N(heir)));
    solo.TickWith(1, {2, 3});
    EXPECT_FALSE(IsHandingOver(solo));
  }
}

TEST(HandOver, AnHeirThatLacksEntriesIsSentThemAtOnce) {
  Solo solo;
  solo.Lead();
  solo.Propose();
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.sent.clear();
  solo.Run(solo.raft.TransferLeadership(N(2)));
  EXPECT_EQ(solo.Take<AppendRequest>(2).size(), 1U);
}

TEST(HandOver, EndsOnlyIfAChangeTakesTheHeirsVote) {
  for (const uint64_t heir : {2, 3}) {
    Solo solo;
    solo.Lead();
    solo.Run(solo.raft.ProposeConfiguration(WithLearners({1, 2}, {3}), 0));
    solo.Run(solo.raft.TransferLeadership(N(heir)));
    solo.Acknowledge(2);
    EXPECT_EQ(IsHandingOver(solo), heir == 2);
  }
}

TEST(HandOver, ARepeatedAcknowledgementAsksForNoSecondCampaign) {
  Solo solo;
  solo.Lead();
  solo.Run(solo.raft.TransferLeadership(N(2)));
  solo.Acknowledge(2);
  EXPECT_EQ(solo.Take<TimeoutNow>().size(), 1U);
}

TEST(HandOver, OnlyTheLeaderCanAskForACampaign) {
  Solo solo;
  solo.Follow(3, 1);
  solo.Receive(2, TimeoutNow{});
  EXPECT_EQ(solo.raft.role(), Role::kFollower);
}

TEST(RemovedLeader, NamesAnHeirThatItHasHeardOfLately) {
  Solo solo;
  solo.Lead();
  solo.applies = false;
  solo.Run(solo.raft.ProposeConfiguration(Voters({2, 3}), 0));
  solo.Acknowledge(2);
  solo.TickWith(250, {3}, {.lags = true});
  solo.CatchUp();
  EXPECT_EQ(solo.raft.role(), Role::kFollower);
  EXPECT_EQ(solo.Take<TimeoutNow>(3).size(), 1U);
}

TEST(RemovedLeader, NamesEvenAnHeirThatLagsAndHasAcknowledgedNothing) {
  Solo solo;
  solo.Win();
  solo.Acknowledge(2);
  solo.applies = false;
  solo.Run(solo.raft.ProposeConfiguration(Voters({2, 3}), 0));
  solo.Acknowledge(2);
  solo.TickWith(250, {3}, {.lags = true});
  solo.CatchUp();
  EXPECT_EQ(solo.Take<TimeoutNow>(3).size(), 1U);
}

TEST(RemovedLeader, TellsTheCommitToWhoeverHasRoomForIt) {
  Options options = SoloOptions();
  options.inflight_messages_max = 2;
  Solo solo(options, WithLog({}, Voters({1, 2, 3, 4, 5, 6, 7})));
  solo.Lead();
  solo.applies = false;
  solo.Run(solo.raft.ProposeConfiguration(Voters({2, 3, 4, 5, 6, 7}), 0));
  const Index change = solo.raft.last_index();
  solo.Propose();
  AppendReply reply;
  reply.index = change;
  for (const uint64_t from : {2, 3, 4}) solo.Receive(from, reply);
  solo.Run(solo.raft.Unreachable(N(6)));
  solo.sent.clear();
  solo.CatchUp();
  EXPECT_EQ(solo.Take<AppendRequest>(2).at(0).commit, change);
  EXPECT_TRUE(solo.Take<AppendRequest>(5).empty()) << "its window is full";
  EXPECT_TRUE(solo.Take<AppendRequest>(6).empty()) << "nobody knows where its log ends";
}

TEST(OwnPriority, IsNoneWithAStalledDiskAsALearnerOrWithMuchToApply) {
  Options options = SoloOptions();
  options.priority = 5;
  options.unapplied_max = 1;
  const auto told = [](Solo& solo, uint64_t commit) {
    solo.sent.clear();
    solo.Receive(2, Heartbeat{Index(commit)}, 2);
    return solo.Take<HeartbeatReply>().at(0).priority;
  };
  Solo solo(options, WithLog({1, 1}));
  solo.persists = solo.applies = false;
  EXPECT_EQ(told(solo, 1), 5U);
  solo.Tick(100);
  EXPECT_EQ(told(solo, 1), 0U);
  solo.CatchUp();
  solo.Tick();
  EXPECT_EQ(told(solo, 1), 5U);
  Solo late(options, WithLog({1, 1}));
  late.applies = false;
  EXPECT_EQ(told(late, 2), 0U);
  Solo learner(options, WithLog({}, WithLearners({2, 3}, {1})));
  EXPECT_EQ(told(learner, 0), 0U);
}

TEST(OwnPriority, ADiskThatIsAlwaysBusyDoesNotStall) {
  Options options = SoloOptions();
  options.priority = 5;
  Solo solo(options);
  solo.persists = false;
  solo.Follow(2, 1);
  for (uint64_t term = 2; term < 6; ++term) {
    solo.Follow(2, term);
    solo.Run(solo.raft.Persisted(solo.writes[solo.writes.size() - 2].id));
    solo.Tick(60);
  }
  solo.Receive(2, Heartbeat{});
  EXPECT_EQ(solo.Take<HeartbeatReply>().at(0).priority, 5U);
}

TEST(Yielding, WaitsFourTimeoutsAndTwiceAsLongAfterAFailure) {
  Solo solo;
  solo.Lead();
  EXPECT_EQ(TicksUntilYielding(solo, {2}), 400U);
  solo.TickWith(100, {2}, WithPriority(1));
  EXPECT_NEAR(static_cast<double>(TicksUntilYielding(solo, {2}, 1000)), 800, 10);
}

TEST(Yielding, GoesToTheVoterWithTheHighestPriority) {
  Solo solo(WithLog({}, WithLearners({1, 2, 3}, {4})));
  solo.Lead();
  for (int round = 0; round < 40; ++round) {
    solo.Receive(4, WithPriority(3));
    solo.Receive(3, WithPriority(1));
    solo.TickWith(10, {2}, WithPriority(2));
  }
  EXPECT_EQ(solo.Take<TimeoutNow>(2).size(), 1U);
}

TEST(Yielding, NotToALearnerAndNotToWhoIsProbed) {
  Solo solo(WithLog({}, WithLearners({1, 2, 3}, {4})));
  solo.Lead();
  solo.Run(solo.raft.Unreachable(N(2)));
  EXPECT_EQ(TicksUntilYielding(solo, {2, 4}), 0U);
  EXPECT_EQ(solo.raft.role(), Role::kLeader);
}

TEST(Yielding, OnlyToWhoLacksNoMoreThanOneAppend) {
  for (const size_t lacking : {2, 3}) {
    Options options = SoloOptions();
    options.append_bytes_max = 2 * MakeEntry(1, 1).bytes();
    Solo solo(options);
    solo.Lead();
    solo.raft.Compact({Index(1), Term(1), Voters({1, 2, 3}), 0});
    for (size_t i = 0; i < lacking; ++i) solo.Propose();
    EXPECT_EQ(TicksUntilYielding(solo, {2}), lacking == 2 ? 400U : 0U);
  }
}

TEST(Yielding, NotToWhoLacksWhatIsCompacted) {
  Solo solo;
  solo.Lead();
  solo.Propose();
  solo.Acknowledge(3);
  solo.raft.Compact({Index(2), Term(1), Voters({1, 2, 3}), 0});
  EXPECT_EQ(TicksUntilYielding(solo, {2}), 0U);
}

TEST(Yielding, NotBeforeTheNoopIsCommittedAndNotInAJointConfiguration) {
  Solo young(WithLog({}, Voters({1, 2, 3, 4, 5})));
  young.Win();
  young.Acknowledge(2);
  EXPECT_EQ(TicksUntilYielding(young, {2, 3}), 0U);
  Solo joint;
  joint.Lead();
  joint.Run(joint.raft.ProposeConfiguration(Voters({1, 2, 3, 4, 5}), 0));
  joint.Acknowledge(2);
  ASSERT_TRUE(joint.raft.configuration().joint());
  EXPECT_EQ(TicksUntilYielding(joint, {2, 3}), 0U);
}

TEST(Caretaker, NobodyIsOneAloneOrWithAConfigurationInItsLog) {
  InitialState alone = WithLostState(5);
  alone.configuration = alone.snapshot.configuration = Voters({1});
  InitialState changing = WithLostState(5);
  changing.entries.push_back(ConfigurationEntry(1, 6, Voters({1, 2})));
  for (const InitialState& initial : {alone, changing}) {
    EXPECT_EQ(Solo(initial).TicksUntilPreVote(), std::nullopt);
  }
}

TEST(Caretaker, SendsHeartbeatsAndHandsOverAfterOneTimeoutToAFitVoter) {
  InitialState initial = WithLostState(5);
  initial.configuration = initial.snapshot.configuration = WithLearners({1, 3, 4}, {2});
  Solo solo(initial);
  solo.Lead();
  HeartbeatReply lags;
  lags.lags = true;
  solo.TickWith(99, {3}, lags);
  EXPECT_EQ(solo.Take<Heartbeat>(3).size(), 9U);
  EXPECT_TRUE(solo.Take<TimeoutNow>().empty());
  solo.TickWith(1, {3}, lags);
  EXPECT_EQ(solo.Take<TimeoutNow>(4).size(), 1U);
  solo.TickWith(50, {3});
  EXPECT_TRUE(solo.Take<TimeoutNow>().empty()) << "one hand-over at a time";
}

TEST(Caretaker, AsksLaggingVotersInTurnIfNoneCatchesUp) {
  Solo solo(WithLostState(5));
  solo.Lead();
  solo.TickWith(390, {2, 3}, {.lags = true});
  EXPECT_TRUE(solo.Take<TimeoutNow>().empty());
  solo.TickWith(300, {2, 3}, {.lags = true});
  EXPECT_FALSE(solo.Take<TimeoutNow>(2).empty());
  solo.TickWith(300, {2, 3}, {.lags = true});
  EXPECT_FALSE(solo.Take<TimeoutNow>(3).empty());
}

TEST(Caretaker, DoesNotHandOverToWhoHasFallenSilent) {
  Solo solo(WithLostState(5));
  solo.Lead();
  solo.Receive(2, HeartbeatReply{.lags = true});
  solo.TickWith(90, {3}, {.lags = true});
  solo.Receive(2, HeartbeatReply{});
  solo.TickWith(500, {3}, {.lags = true});
  EXPECT_EQ(solo.Take<TimeoutNow>(2).size(), 1U);
}

TEST(Caretaker, StepsDownOnlyIfAllWhomItHearsNeedASnapshot) {
  // How far the logs of 2 and 3 go; the caretaker's begins behind 5 and ends at 7.
  const auto stays = [](uint64_t second, uint64_t third, bool do_they_lag) {
    Solo solo(WithLostState(5, {1}));
    solo.Win();
    solo.Receive(2, AppendReply{false, Index(second), {}, {}});
    solo.Receive(3, AppendReply{false, Index(third), {}, {}});
    HeartbeatReply reply;
    reply.lags = do_they_lag;
    solo.TickWith(150, {2, 3}, reply);
    return solo.raft.role() == Role::kLeader;
  };
  EXPECT_FALSE(stays(4, 4, false));
  EXPECT_TRUE(stays(4, 5, false));
  EXPECT_TRUE(stays(4, 4, true));
}

TEST(StalledLeader, LeavesOnlyIfAQuorumWritesWithoutIt) {
  for (const std::vector<uint64_t>& ahead : {std::vector<uint64_t>{2}, {2, 3}}) {
    Solo solo;
    solo.Lead();
    solo.persists = false;
    solo.Propose();
    for (const uint64_t peer : ahead) solo.Acknowledge(peer);
    solo.TickWith(150, {2, 3});
    EXPECT_EQ(solo.raft.role() == Role::kLeader, ahead.size() == 1);
  }
}

TEST(StalledLeader, CountsWhoWaitsForASnapshotIfSomebodyIsAhead) {
  for (const bool is_one_ahead : {true, false}) {
    Solo solo(WithSnapshot(5));
    solo.Win();
    const AppendReply is_empty{true, Index(5), {}, {}};
    solo.Receive(3, is_empty);
    solo.persists = false;
    if (is_one_ahead) solo.Acknowledge(2);
    solo.Run(solo.raft.Propose({MakeProposal("x")}));
    if (is_one_ahead) {
      solo.Acknowledge(2);
    } else {
      solo.Receive(2, is_empty);
    }
    solo.TickWith(150, {2, 3});
    EXPECT_EQ(solo.raft.role() == Role::kLeader, !is_one_ahead);
  }
}

TEST(StalledLeader, DoesNotCountASilentPeerThatNeedsASnapshot) {
  Solo solo(WithSnapshot(5));
  solo.Win();
  solo.Receive(3, AppendReply{true, Index(5), {}, {}});
  solo.Acknowledge(2);
  solo.TickWith(250, {2});
  solo.persists = false;
  solo.Propose();
  solo.Acknowledge(2);
  solo.TickWith(150, {2});
  EXPECT_EQ(solo.raft.role(), Role::kLeader);
}

// A single voter commits without a message, so nothing but the probe ends its idle time.
TEST(DiskProbe, WritesOnceInFourTimeoutsWhileASnapshotIsAwaited) {
  Solo solo(WithLog({}, WithLearners({1}, {2})));
  solo.Lead();
  solo.Receive(2, HeartbeatReply{.wants_snapshot = Index(1)});
  for (const uint64_t last : {1, 2}) {
    solo.Tick(399);
    EXPECT_EQ(solo.raft.last_index(), Index(last));
    solo.Tick();
    EXPECT_EQ(solo.raft.last_index(), Index(last + 1));
  }
}

TEST(DiskProbe, AddsNothingToAnUncommittedEntry) {
  Solo solo;
  solo.Lead();
  solo.Receive(2, HeartbeatReply{.wants_snapshot = Index(1)});
  solo.TickWith(1000, {2, 3});
  EXPECT_EQ(solo.raft.last_index(), Index(2));
}

}  // namespace
}  // namespace lockstep::raft::testing
