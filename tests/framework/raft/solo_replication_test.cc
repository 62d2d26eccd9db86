// Appends, snapshots and changes of members at one core, with messages that are late or wrong.
#include <gtest/gtest.h>

#include "tests/framework/raft/solo.h"

namespace lockstep::raft::testing {
namespace {

AppendReply Accepts(uint64_t index) { return {false, Index(index), {}, {}}; }
AppendReply Refuses(uint64_t index, uint64_t hint, uint64_t hint_term, bool log_lost = false) {
  return {true, Index(index), Index(hint), Term(hint_term), log_lost};
}
InstallSnapshot SnapshotAt(uint64_t index, uint64_t term) {
  return {{Index(index), Term(term), Voters({1, 2, 3}), 0}};
}
InitialState Abstaining(InitialState initial) {
  initial.hard_state.abstains = true;
  return initial;
}
// A leader of term 2 whose log begins behind 5, and whose follower 2 needs a snapshot.
void NeedSnapshot(Solo& solo) {
  solo.Win();
  solo.Receive(2, Refuses(5, 0, 0));
  ASSERT_EQ(solo.snapshots_wanted, Nodes({2}));
  solo.sent.clear();
}

TEST(Proposing, TellsIndexAndTermAndKeepsTheTimestamp) {
  Solo solo(WithLog({1}));
  solo.Lead();
  solo.Propose();
  EXPECT_EQ(solo.proposed.term, Term(2));
  solo.Run(solo.raft.ProposeConfiguration(WithLearners({1, 2, 3}, {5, 4}), 77));
  EXPECT_EQ(solo.proposed.first_index, Index(4));
  EXPECT_EQ(solo.proposed.term, Term(2));
  EXPECT_EQ(solo.raft.EntryAt(Index(4)).timestamp_ns, 77);
  EXPECT_EQ(solo.raft.EntryAt(Index(4)).configuration->learners, Nodes({4, 5}));
}

TEST(Proposing, MayFillTheLimitOfUncommittedBytesExactly) {
  Options options = SoloOptions();
  options.uncommitted_bytes_max = 2 * MakeEntry(1, 1).bytes();
  Solo solo(options);
  solo.Lead();
  solo.Propose("x");
  solo.Propose("xx");
  EXPECT_EQ(solo.proposed.refusal, ProposeRefusal::kTooMuchUncommitted);
  solo.Propose("x");
  EXPECT_EQ(solo.proposed.refusal, ProposeRefusal::kNone);
}

TEST(Proposing, OnlyUpkeepExceedsTheLimitOfUncommittedBytes) {
  Options options = SoloOptions();
  options.uncommitted_bytes_max = MakeEntry(1, 1).bytes();
  Solo solo(options);
  Proposal upkeep = MakeProposal("u");
  upkeep.is_upkeep = true;
  solo.Run(solo.raft.Propose({upkeep}));
  EXPECT_EQ(solo.proposed.refusal, ProposeRefusal::kNotLeader);
  solo.Lead();
  solo.Propose("x");
  solo.Run(solo.raft.Propose({upkeep, MakeProposal("x")}));
  EXPECT_EQ(solo.proposed.refusal, ProposeRefusal::kTooMuchUncommitted);
  solo.Run(solo.raft.Propose({upkeep}));
  EXPECT_EQ(solo.proposed.refusal, ProposeRefusal::kNone);
}

TEST(Appending, StopsAtTheLimitOfBytesInFlight) {
  Options options = SoloOptions();
  options.inflight_bytes_max = 2 * MakeEntry(1, 1).bytes();
  Solo solo(options);
  solo.Lead();
  for (int i = 0; i < 5; ++i) solo.Propose();
  EXPECT_EQ(solo.Take<AppendRequest>(2).size(), 2U);
  solo.Receive(2, HeartbeatReply{});
  EXPECT_EQ(solo.Take<AppendRequest>(2).size(), 1U) << "a sign of life frees one message";
}

TEST(Appending, TheLeadersOwnWriteCanCommitAndThenItTellsAllAndReads) {
  Solo solo;
  solo.Run(solo.raft.Campaign());
  solo.Receive(2, VoteReply{true, true, {}, {}}, 1);
  solo.persists = false;
  solo.Receive(2, VoteReply{false, true, {}, {}});
  solo.Run(solo.raft.Read(ReadId(1)));
  solo.Acknowledge(2);
  solo.sent.clear();
  solo.CatchUp();
  EXPECT_EQ(solo.Take<AppendRequest>(2).at(0).commit, Index(1));
  EXPECT_EQ(solo.Take<Heartbeat>(2).size(), 1U);
}

TEST(Appending, AnswersThatCannotBeOursAreIgnored) {
  Solo solo;
  solo.Lead();
  solo.Propose();
  solo.sent.clear();
  solo.Receive(2, Accepts(3));
  solo.Receive(2, Refuses(2, 3, 1));
  solo.Receive(2, Refuses(3, 1, 1));
  solo.Receive(9, HeartbeatReply{});
  EXPECT_TRUE(solo.sent.empty());
  EXPECT_EQ(solo.Peer(2).match, Index(1));
  EXPECT_EQ(solo.Peer(2).next, Index(3));
}

TEST(Appending, ALateAnswerDoesNotUndoWhatIsKnown) {
  Solo solo;
  solo.Lead();
  solo.Propose();
  solo.Acknowledge(2);
  solo.Receive(2, Refuses(1, 0, 0));
  EXPECT_EQ(solo.Peer(2).match, Index(2));
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.Receive(2, Accepts(1));
  solo.sent.clear();
  solo.Propose();
  solo.Propose();
  EXPECT_EQ(solo.Take<AppendRequest>(2).size(), 1U) << "it is still probed";
}

TEST(Probing, SkipsTheLeadersOwnEntriesOfLaterTermsAndKeepsItsPlace) {
  Solo solo(WithLog({1, 1, 3, 3, 3}));
  solo.Win();
  solo.sent.clear();
  solo.Receive(2, Refuses(5, 4, 2));
  EXPECT_EQ(solo.Take<AppendRequest>(2).at(0).prev_index, Index(2));
  solo.Run(solo.raft.Unreachable(N(2)));
  EXPECT_EQ(solo.Peer(2).next, Index(3));
}

TEST(Probing, MayEndAtTheSnapshotWithoutSendingIt) {
  Solo solo(WithSnapshot(5, {3, 3}));
  solo.Win();
  solo.sent.clear();
  solo.Receive(2, Refuses(7, 6, 2));
  EXPECT_EQ(solo.Take<AppendRequest>(2).at(0).prev_index, Index(5));
}

TEST(Probing, IsRepeatedAtASignOfLifeAlsoIfNothingIsMissing) {
  Solo solo;
  solo.Lead();
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.Receive(2, HeartbeatReply{});
  EXPECT_EQ(solo.Take<AppendRequest>(2).size(), 1U);
}

TEST(Probing, ALateAcceptanceResumesRightBehindIt) {
  Solo solo(WithLog({1, 1, 1}));
  solo.Win();
  solo.sent.clear();
  solo.Receive(2, Accepts(1));
  EXPECT_EQ(solo.Take<AppendRequest>(2).at(0).prev_index, Index(1));
}

TEST(Probing, NeverGoesBelowWhatWasAccepted) {
  Solo solo;
  solo.Lead();
  for (int i = 0; i < 2; ++i) solo.Propose();
  solo.Acknowledge(3);
  solo.raft.Compact({Index(3), Term(1), Voters({1, 2, 3}), 0});
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.Receive(2, HeartbeatReply{});
  solo.Run(solo.raft.SnapshotSent(N(2), Index(3), true));
  solo.Receive(2, Refuses(3, 0, 0));
  EXPECT_EQ(solo.Peer(2).next, Index(2));
}

TEST(Probing, GoesBackToTheHintOfAFollowerThatLostItsLog) {
  Solo solo(WithLog({1, 1, 1}));
  solo.Lead();
  solo.Receive(2, Refuses(4, 2, 1, /*log_lost=*/true));
  EXPECT_EQ(solo.Peer(2).match, Index(0));
  EXPECT_EQ(solo.Take<AppendRequest>(2).at(0).prev_index, Index(2));
  solo.Receive(2, Refuses(4, 2, 1, /*log_lost=*/true));
  solo.Propose();
  EXPECT_TRUE(solo.Take<AppendRequest>(2).empty()) << "one probe at a time, whatever comes late";
}

TEST(Following, AnAppendThatCannotBeALeadersIsIgnored) {
  Solo solo;
  solo.Receive(2, AppendRequest{Index(0), Term(0), Index(0), {MakeEntry(0, 1)}}, 1);
  EXPECT_EQ(solo.raft.last_index(), Index(0));
}

TEST(Following, ARefusalHasNoHintBelowTheSnapshot) {
  InitialState initial = WithSnapshot(5);
  initial.snapshot.term = initial.hard_state.term = Term(2);
  Solo solo(initial);
  solo.Receive(2, AppendRequest{Index(6), Term(1), Index(0), {}}, 3);
  EXPECT_EQ(solo.Take<AppendReply>().at(0).hint_index, Index(0));
}

TEST(Following, AWholeStateWantsNoSnapshot) {
  Solo solo(WithSnapshot(5));
  solo.Receive(2, Heartbeat{});
  EXPECT_EQ(solo.Take<HeartbeatReply>().at(0).wants_snapshot, Index(0));
}

TEST(CommitHint, WithoutItOnlyAChangeOfTheBallotSavesTheCommitIndex) {
  for (const bool saves_commit : {true, false}) {
    Options options = SoloOptions();
    options.saves_commit = saves_commit;
    Solo solo(options, WithLog({1}));
    solo.Receive(2, AppendRequest{Index(1), Term(1), Index(1), {MakeEntry(1, 2)}});
    EXPECT_EQ(solo.writes.back().hard_state->commit, Index(saves_commit ? 1 : 0));
    solo.Follow(3, 2);
    EXPECT_EQ(solo.writes.back().hard_state->commit, Index(1));
  }
}

TEST(AbstainingFollower, VotesAgainOnceItHasWhatTheLeaderHadWhenFirstHeard) {
  Solo solo(Abstaining(WithLog({1})));
  solo.Receive(2, Heartbeat{});
  solo.Receive(2, AppendRequest{Index(1), Term(1), Index(0), {}});
  EXPECT_TRUE(solo.raft.hard_state().abstains) << "nobody has told where the leader's log ends";
  solo.Receive(2, Heartbeat{.commit = Index(0), .last_index = Index(2)});
  solo.Receive(2, Heartbeat{.commit = Index(0), .last_index = Index(3)});
  solo.Receive(2, AppendRequest{Index(1), Term(1), Index(0), {MakeEntry(1, 2)}});
  EXPECT_FALSE(solo.raft.hard_state().abstains);
}

TEST(AbstainingFollower, WhatMatchedAnEarlierLeaderDoesNotCount) {
  Solo solo(Abstaining(WithLog({1, 1, 1})));
  solo.Receive(2, Heartbeat{.commit = Index(0), .last_index = Index(2)});
  solo.Receive(3, AppendRequest{Index(2), Term(1), Index(0), {}}, 2);
  EXPECT_TRUE(solo.raft.hard_state().abstains);
  solo.sent.clear();
  solo.Receive(3, Heartbeat{.commit = Index(3), .last_index = Index(2)});
  EXPECT_FALSE(solo.raft.hard_state().abstains);
  EXPECT_TRUE(solo.Take<AppendReply>().empty());
}

TEST(AbstainingFollower, ASnapshotCanEndIt) {
  Solo solo(Abstaining(WithLog({1})));
  solo.Receive(2, Heartbeat{.commit = Index(0), .last_index = Index(5)});
  solo.Receive(2, SnapshotAt(5, 1));
  EXPECT_FALSE(solo.raft.hard_state().abstains);
}

TEST(AbstainingFollower, CorrectsALeaderThatBelievesItHasMore) {
  const auto is_corrected = [](uint64_t matched, uint64_t commit) {
    Solo solo(Abstaining(WithSnapshot(5, {1})));
    if (matched > 0) solo.Receive(2, AppendRequest{Index(matched), Term(1), Index(0), {}});
    solo.sent.clear();
    solo.Receive(2, Heartbeat{.commit = Index(commit), .last_index = Index(9)});
    return !solo.Take<AppendReply>().empty();
  };
  EXPECT_TRUE(is_corrected(6, 7));
  EXPECT_FALSE(is_corrected(6, 6));
  EXPECT_TRUE(is_corrected(0, 5));
  EXPECT_FALSE(is_corrected(0, 4)) << "what its snapshot covers is not lost";
}

TEST(ArrivingSnapshot, OneThatCannotBeALeadersIsIgnored) {
  for (const InstallSnapshot& wrong : {SnapshotAt(0, 1), SnapshotAt(5, 0), SnapshotAt(5, 2)}) {
    Solo solo;
    solo.Receive(2, wrong, 1);
    EXPECT_TRUE(solo.sent.empty());
  }
}

TEST(ArrivingSnapshot, ItsSenderLeadsAndIsToldHowFarTheLogGoes) {
  for (const uint64_t index : {3, 6}) {
    Solo solo(WithSnapshot(5, {1, 1}));
    solo.Receive(2, SnapshotAt(index, 1));
    EXPECT_EQ(solo.raft.leader(), N(2));
    EXPECT_EQ(solo.Take<AppendReply>().at(0).index, Index(std::max<uint64_t>(index, 5)));
  }
}

TEST(ArrivingSnapshot, MendsALostStateUnlessItLeavesAGap) {
  for (const uint64_t index : {4, 5, 6, 9}) {
    Solo solo(WithLostState(5, {1, 1}));
    solo.Receive(2, SnapshotAt(index, 1));
    EXPECT_EQ(solo.raft.state_lost(), index == 4);
    const std::vector<AppendReply> replies = solo.Take<AppendReply>();
    ASSERT_EQ(replies.size(), index == 4 ? 0U : 1U);
    if (index == 4) continue;
    EXPECT_EQ(replies[0].index, Index(index));
    EXPECT_EQ(solo.raft.commit(), Index(index));
    EXPECT_EQ(solo.raft.last_index(), Index(std::max<uint64_t>(index, 7)));
  }
}

TEST(LeavingSnapshot, OnlyOneIsAskedForAtATime) {
  Solo solo(WithSnapshot(5));
  NeedSnapshot(solo);
  solo.Receive(2, HeartbeatReply{.wants_snapshot = Index(1)});
  solo.Receive(2, Refuses(5, 0, 0));
  solo.Receive(2, Refuses(0, 0, 0, /*log_lost=*/true));
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.Receive(2, HeartbeatReply{});
  EXPECT_EQ(solo.snapshots_wanted, Nodes({2}));
  EXPECT_EQ(solo.Peer(2).snapshot, Index(5));
  solo.Receive(3, HeartbeatReply{.wants_snapshot = Index(1)});
  solo.Receive(3, Refuses(5, 0, 0));
  EXPECT_EQ(solo.snapshots_wanted, Nodes({2, 3}));
}

TEST(LeavingSnapshot, EntriesFollowOneThatArrivedAndAnotherOneThatDidNot) {
  for (const bool has_arrived : {true, false}) {
    Solo solo(WithSnapshot(5));
    NeedSnapshot(solo);
    solo.Run(solo.raft.SnapshotSent(N(2), Index(5), has_arrived));
    solo.Receive(2, HeartbeatReply{});
    EXPECT_EQ(solo.Take<AppendRequest>(2).size(), has_arrived ? 1U : 0U);
    EXPECT_EQ(solo.snapshots_wanted.size(), has_arrived ? 1U : 2U);
  }
}

TEST(LeavingSnapshot, TakesThePlaceOfAppendsInFlight) {
  Options options = SoloOptions();
  options.inflight_messages_max = 2;
  options.append_bytes_max = 1;
  Solo solo(options);
  solo.Lead();
  for (int i = 0; i < 4; ++i) {
    solo.Propose();
    solo.Acknowledge(3);
  }
  solo.raft.Compact({Index(5), Term(1), Voters({1, 2, 3}), 0});
  solo.Receive(2, Accepts(2));
  EXPECT_EQ(solo.snapshots_wanted, Nodes({2}));
}

TEST(LeavingSnapshot, TheEndOfAnOfferedOneDoesNotHoldAppendsBack) {
  Solo solo(WithSnapshot(5));
  solo.Lead();
  solo.Receive(2, HeartbeatReply{.wants_snapshot = Index(1)});
  solo.Run(solo.raft.SnapshotSent(N(2), Index(5), true));
  solo.Propose();
  EXPECT_EQ(solo.Take<AppendRequest>(2).size(), 1U);
}

TEST(LeavingSnapshot, ASilentFollowerGetsNoneUntilItAnswers) {
  Solo solo;
  solo.Lead();
  solo.Propose();
  solo.Acknowledge(3);
  solo.raft.Compact({Index(2), Term(1), Voters({1, 2, 3}), 0});
  solo.TickWith(100, {3});
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.Propose();
  EXPECT_TRUE(solo.snapshots_wanted.empty());
  solo.Receive(2, HeartbeatReply{});
  EXPECT_EQ(solo.snapshots_wanted, Nodes({2}));
}

TEST(LateNews, ForAFormerLeaderChangesNothing) {
  Solo solo(WithLog({1}));
  solo.Receive(2, Heartbeat{Index(1)});
  EXPECT_TRUE(solo.raft.Unreachable(N(2)).empty());
  EXPECT_TRUE(solo.raft.SnapshotSent(N(2), Index(1), true).empty());
  EXPECT_TRUE(solo.raft.Applied(Index(0)).empty());
  EXPECT_EQ(solo.raft.applied(), Index(1));
  EXPECT_TRUE(solo.raft.Peers().empty());
  EXPECT_FALSE(solo.raft.has_lease());
}

TEST(Compacting, KeepsTheTimestampOfTheLastEntry) {
  Solo solo(WithLog({}, Voters({1})));
  solo.Lead();
  solo.Run(solo.raft.Propose({MakeProposal("x", 77)}));
  solo.raft.Compact({Index(2), Term(1), Voters({1}), 0});
  solo.Propose();
  EXPECT_EQ(solo.raft.EntryAt(Index(3)).timestamp_ns, 77);
}

TEST(ChangingMembers, FewerVotersMayCommitAndConfirmWhatWaits) {
  Solo solo(WithLog({}, Voters({1, 2})));
  solo.Lead();
  solo.applies = false;
  solo.Run(solo.raft.ProposeConfiguration(Voters({1}), 0));
  solo.Acknowledge(2);
  solo.Run(solo.raft.Read(ReadId(1)));
  solo.CatchUp();
  EXPECT_EQ(solo.reads.size(), 1U);
  Solo writer(WithLog({}, Voters({1, 2})));
  writer.Lead();
  writer.Run(writer.raft.ProposeConfiguration(Voters({1}), 0));
  writer.Propose();
  writer.persists = false;
  writer.Receive(2, Accepts(2));
  EXPECT_EQ(writer.raft.commit(), Index(3));
}

TEST(ChangingMembers, ANewOneCountsAsAliveAtFirst) {
  Solo solo;
  solo.Lead();
  solo.Run(solo.raft.ProposeConfiguration(WithLearners({1, 2, 3}, {4}), 0));
  solo.Acknowledge(2);
  EXPECT_TRUE(solo.Peer(4).recently_active);
  EXPECT_TRUE(solo.Peer(4).is_learner);
}

TEST(ChangingMembers, ACommitIndexThatIsSavedIsNotSavedAgain) {
  InitialState initial = WithLog({1});
  initial.entries[0] = ConfigurationEntry(1, 1, Voters({1, 2}));
  initial.hard_state.commit = Index(1);
  Solo solo(initial);
  solo.Tick();
  ASSERT_EQ(solo.raft.configuration(), Voters({1, 2}));
  EXPECT_TRUE(solo.writes.empty());
}

TEST(ChangingMembers, AJointConfigurationIsLeftOnce) {
  Solo solo;
  solo.Lead();
  solo.Run(solo.raft.ProposeConfiguration(Voters({1, 2, 3, 4, 5}), 0));
  solo.Propose();
  solo.Receive(2, Accepts(2));
  ASSERT_EQ(solo.raft.last_index(), Index(4));
  for (const uint64_t peer : {2, 3}) solo.Receive(peer, Accepts(3));
  ASSERT_EQ(solo.raft.applied(), Index(3));
  EXPECT_EQ(solo.raft.last_index(), Index(4));
}

TEST(Views, TellMembersInTheLogBytesAndTheCommitIndex) {
  InitialState initial = WithSnapshot(5, {1});
  initial.entries.push_back(ConfigurationEntry(1, 7, WithLearners({1, 2, 3}, {4})));
  initial.entries.push_back(ConfigurationEntry(1, 8, Voters({1, 2, 3})));
  Solo solo(initial);
  EXPECT_EQ(solo.raft.AllMembers().size(), 4U);
  EXPECT_EQ(solo.raft.log_bytes_behind(Index(2)), solo.raft.log_bytes());
  EXPECT_EQ(solo.raft.log_bytes_behind(Index(7)), initial.entries.back().bytes());
  EXPECT_EQ(solo.raft.log_bytes_behind(Index(9)), 0U);
  solo.Receive(2, Heartbeat{Index(6)});
  EXPECT_EQ(solo.raft.hard_state().commit, Index(6));
}

TEST(Probing, AsksForAnAnswerEvenIfThePeerHasEverything) {
  Solo solo;
  solo.Lead();
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.Receive(2, HeartbeatReply{});
  EXPECT_FALSE(solo.Take<AppendRequest>(2).at(0).is_commit_notice);
}

TEST(Probing, GoesOnAtOnceIfThePeerHasLostItsLog) {
  Solo solo;
  solo.Lead();
  solo.Run(solo.raft.Unreachable(N(2)));
  solo.Receive(2, HeartbeatReply{});
  solo.sent.clear();
  solo.Receive(2, AppendReply{true, Index(1), {}, {}, true});
  EXPECT_EQ(solo.Take<AppendRequest>(2).at(0).prev_index, Index(0));
}

}  // namespace
}  // namespace lockstep::raft::testing
