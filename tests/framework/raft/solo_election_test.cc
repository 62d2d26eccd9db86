// Timers, ballots and votes of one core.
#include <gtest/gtest.h>

#include <set>

#include "tests/framework/raft/solo.h"

namespace lockstep::raft::testing {
namespace {

constexpr uint64_t kTimerSeeds = 20;

VoteRequest Asks(bool pre_vote, uint64_t last_index = 9, uint64_t last_term = 1) {
  VoteRequest request;
  request.pre_vote = pre_vote;
  request.last_index = Index(last_index);
  request.last_term = Term(last_term);
  return request;
}

VoteReply Answers(bool pre_vote, bool granted) { return VoteReply{pre_vote, granted, {}, {}}; }

// A follower of node 3 in term 1, whose connection to it has just closed.
void LoseLeader(Solo& solo) {
  solo.Follow(3, 1);
  solo.Run(solo.raft.LostLeader(N(3)));
}

TEST(ElectionTimer, StartsAnewWithEachStepOfAnElection) {
  for (uint64_t seed = 1; seed <= kTimerSeeds; ++seed) {
    Solo solo(SoloOptions(seed));
    solo.Run(solo.raft.Campaign());
    solo.Tick(99);
    solo.Receive(2, Answers(true, true), 1);
    ASSERT_EQ(solo.raft.role(), Role::kCandidate);
    EXPECT_GE(solo.TicksUntilPreVote(), 100U) << "as a candidate";
    solo.Tick(99);
    solo.Receive(2, Answers(true, false));
    solo.Receive(3, Answers(true, false));
    ASSERT_EQ(solo.raft.role(), Role::kFollower) << "a majority has refused";
    EXPECT_GE(solo.TicksUntilPreVote(), 100U) << "after a lost ballot";
  }
}

TEST(ElectionTimer, StartsAnewWithAVoteAndNotWithARefusal) {
  for (uint64_t seed = 1; seed <= kTimerSeeds; ++seed) {
    for (const bool is_granted : {true, false}) {
      Solo solo(SoloOptions(seed), WithLog({1}));
      solo.Tick(99);
      solo.Receive(2, Asks(false, is_granted ? 1 : 0, is_granted ? 1 : 0), 2);
      const uint64_t ticks = solo.TicksUntilPreVote().value_or(1000);
      EXPECT_TRUE(is_granted ? ticks >= 100 : ticks <= 100) << ticks;
    }
  }
}

TEST(ElectionTimer, TheFirstTimeoutMayBeShorter) {
  for (uint64_t seed = 1; seed <= kTimerSeeds; ++seed) {
    Options options = SoloOptions(seed);
    options.first_election_ticks = 5;
    Solo solo(options);
    const uint64_t first = solo.TicksUntilPreVote().value_or(0);
    EXPECT_TRUE(first >= 5 && first < 10) << first;
    EXPECT_GE(solo.TicksUntilPreVote(), 100U);
  }
}

TEST(ElectionTimer, WhoseDiskStallsDoesNotCampaignAndKeepsItsTimer) {
  Solo solo;
  solo.persists = false;
  solo.Follow(3, 1);
  EXPECT_EQ(solo.TicksUntilPreVote(), std::nullopt);
  solo.CatchUp();
  EXPECT_GT(solo.TicksUntilPreVote(), 1U);
}

TEST(ElectionTimer, VotersWhosePromisesEndTogetherCampaignSoonAndNotTogether) {
  std::set<uint64_t> waits;
  for (uint64_t seed = 1; seed <= kTimerSeeds; ++seed) {
    Options options = SoloOptions(seed);
    options.lease_ns = 1000;
    Solo solo(options, WithLog({1}));
    ASSERT_EQ(solo.TicksUntilPreVote(), std::nullopt);
    solo.raft.SetTime(1000);
    waits.insert(solo.TicksUntilPreVote().value_or(1000));
  }
  EXPECT_GT(waits.size(), 3U);
  EXPECT_LE(*waits.rbegin(), 10U);
}

TEST(ElectionTimer, TheOnlyVoterWaitsForNobodyHoweverMuchItHasToApply) {
  InitialState initial = WithLog({1, 1}, Voters({1}));
  initial.hard_state.commit = Index(2);
  Options options = SoloOptions();
  options.unapplied_max = 0;
  Solo solo(options, initial);
  solo.applies = false;
  EXPECT_LT(solo.TicksUntilPreVote().value_or(1000), 200U);
}

TEST(HeartbeatTimer, NumberedTicksLetGroupsSendTogether) {
  Solo solo;
  solo.Lead();
  for (uint64_t number = 7; number < 40; ++number) {
    solo.Run(solo.raft.Tick(number));
    EXPECT_EQ(solo.Take<Heartbeat>().size(), number % 10 == 0 ? 2U : 0U) << number;
  }
}

TEST(ClosedConnection, TheVotersThatAreLeftTakeTurns) {
  std::multiset<uint64_t> turns;
  for (const uint64_t self : {1, 2, 4, 5}) {
    Options options = SoloOptions();
    options.self = N(self);
    options.lost_leader_ticks = 20;
    Solo solo(options, WithLog({}, Voters({1, 2, 3, 4, 5})));
    LoseLeader(solo);
    turns.insert(solo.TicksUntilPreVote().value_or(0));
  }
  EXPECT_EQ(turns, (std::multiset<uint64_t>{1, 6, 11, 16}));
}

TEST(ClosedConnection, OfSomebodyWhoDoesNotLeadChangesNothing) {
  Solo led;
  led.Follow(3, 1);
  led.Run(led.raft.LostLeader(N(2)));
  EXPECT_EQ(led.raft.leader(), N(3));
  Solo fresh;
  fresh.Run(fresh.raft.LostLeader(NodeId(0)));
  EXPECT_GE(fresh.TicksUntilPreVote(), 100U);
}

TEST(ClosedConnection, AFollowerLetsTheFirstWhoAsksGoFirstOnce) {
  Solo solo;
  LoseLeader(solo);
  solo.Receive(2, Asks(true), 2);
  solo.Tick(30);
  solo.Receive(2, Asks(true), 2);
  EXPECT_EQ(solo.TicksUntilPreVote(), 20U) << "half an election timeout after the first request";
}

TEST(ClosedConnection, NobodyWaitsForACandidateWhomItRefuses) {
  Solo solo(WithLog({1}));
  LoseLeader(solo);
  solo.Receive(2, Asks(true, 0, 0), 2);
  EXPECT_LE(solo.TicksUntilPreVote().value_or(1000), 10U);
}

TEST(ClosedConnection, OfTwoPreCandidatesOneGivesWayAndNoCandidateDoes) {
  for (const bool is_candidate : {false, true}) {
    int gave_way = 0;
    for (const uint64_t self : {1, 2}) {
      Options options = SoloOptions();
      options.self = N(self);
      Solo solo(options);
      LoseLeader(solo);
      ASSERT_TRUE(solo.TicksUntilPreVote());
      if (is_candidate) solo.Receive(3, Answers(true, true), 2);
      solo.Receive(3 - self, Asks(true), solo.raft.term().value() + 1);
      gave_way += solo.raft.role() == Role::kFollower ? 1 : 0;
    }
    EXPECT_EQ(gave_way, is_candidate ? 0 : 1);
  }
}

TEST(ClosedConnection, IsForgottenWithTheNextLeader) {
  Solo asked;
  Solo twin;
  for (Solo* solo : {&asked, &twin}) {
    LoseLeader(*solo);
    solo->Follow(2, 2);
    solo->Tick(100);
  }
  asked.Receive(3, Asks(true), 3);
  EXPECT_EQ(asked.TicksUntilPreVote(), twin.TicksUntilPreVote());
}

TEST(CampaignOnRequest, NotAsLeaderNotAsLearnerAndNotAgainstAPromise) {
  Solo leader;
  leader.Lead();
  Solo learner(WithLog({}, WithLearners({2, 3}, {1})));
  Options options = SoloOptions();
  options.lease_ns = 1000;
  Solo promised(options, WithLog({1}));
  for (Solo* solo : {&leader, &learner, &promised}) {
    solo->Run(solo->raft.Campaign());
    EXPECT_TRUE(solo->sent.empty());
  }
}

TEST(Ballots, APreVoteForATermThatHasComeCountsForNothing) {
  Solo solo(WithLog({1, 5}));
  solo.Run(solo.raft.Campaign());
  solo.Receive(2, Answers(true, true), 5);
  EXPECT_EQ(solo.raft.role(), Role::kPreCandidate);
  EXPECT_EQ(solo.raft.term(), Term(5));
}

TEST(Ballots, ARefusedPreVoteTellsANewerTerm) {
  Solo solo;
  solo.Run(solo.raft.Campaign());
  solo.Receive(2, Answers(true, false), 7);
  EXPECT_EQ(solo.raft.term(), Term(7));
}

TEST(Ballots, ARefusalOfAPreVoteIsNotStaleForTheCandidate) {
  Solo solo(WithLog({1}));
  solo.Receive(2, Asks(true, 0, 0), 5);
  ASSERT_EQ(solo.sent.size(), 1U);
  EXPECT_EQ(solo.sent[0].term, Term(4));
}

TEST(Ballots, WhoHasVotedRefusesAPreVoteForThatTerm) {
  Solo solo;
  solo.Receive(2, Asks(false), 1);
  solo.Receive(3, Asks(true), 1);
  EXPECT_FALSE(solo.Take<VoteReply>(3).at(0).granted);
}

TEST(Ballots, ACandidateThatLosesKeepsItsVote) {
  Solo solo;
  solo.Run(solo.raft.Campaign());
  solo.Receive(2, Answers(true, true), 1);
  solo.Follow(3, 1);
  EXPECT_EQ(solo.raft.vote(), N(1));
}

TEST(Ballots, OnlyTheWriteOfItsOwnVoteCountsForACandidate) {
  Solo solo;
  solo.persists = false;
  solo.Receive(3, Answers(false, false), 1);
  const WriteId earlier = solo.writes.back().id;
  solo.Run(solo.raft.Campaign());
  solo.Receive(2, Answers(true, true), 2);
  solo.Receive(2, Answers(false, true));
  solo.Run(solo.raft.Persisted(earlier));
  EXPECT_EQ(solo.raft.role(), Role::kCandidate);
  solo.CatchUp();
  EXPECT_EQ(solo.raft.role(), Role::kLeader);
}

TEST(Ballots, ALearnersVoteAndARepeatedOneDoNotCount) {
  Solo solo(WithLog({}, WithLearners({1, 2, 3, 4, 5}, {6})));
  solo.Run(solo.raft.Campaign());
  for (const uint64_t from : {2, 2, 6}) solo.Receive(from, Answers(true, true), 1);
  solo.Receive(2, Answers(true, false), 0);
  EXPECT_EQ(solo.raft.role(), Role::kPreCandidate);
}

TEST(Ballots, TheLeadersHeirIsVotedForDespiteAPromise) {
  Options options = SoloOptions();
  options.lease_ns = 1000;
  Solo solo(options, WithLog({1}));
  VoteRequest request = Asks(false);
  request.leader_transfer = true;
  solo.Receive(2, request, 2);
  EXPECT_TRUE(solo.Take<VoteReply>().at(0).granted);
}

TEST(Ballots, ANewLeaderWhomNobodyAnswersLeadsForOneTimeout) {
  Solo solo;
  solo.Win();
  solo.Tick(100);
  EXPECT_EQ(solo.raft.role(), Role::kFollower);
}

TEST(CommitByBallot, RequestsTellItAndVotersLearnIt) {
  InitialState initial = WithLog({1, 1});
  initial.hard_state.commit = Index(1);
  Solo candidate(initial);
  candidate.Run(candidate.raft.Campaign());
  VoteRequest request = candidate.Take<VoteRequest>().at(0);
  for (const bool pre_vote : {true, false}) {
    request.pre_vote = pre_vote;
    Solo voter(WithLog({1, 1}));
    voter.Receive(2, request, 2);
    EXPECT_EQ(voter.raft.commit(), Index(1));
  }
}

TEST(CommitByBallot, ALeaderCountsForItself) {
  Solo solo(WithLog({1}));
  solo.Win();
  VoteRequest request = Asks(true);
  request.commit = Index(1);
  request.commit_term = Term(1);
  solo.Receive(2, request);
  EXPECT_EQ(solo.raft.commit(), Index(0));
}

TEST(CommitByBallot, ACandidateStopsOnlyForAConfiguration) {
  InitialState initial = WithLog({1});
  initial.entries.push_back(ConfigurationEntry(1, 2, Voters({1, 2})));
  Solo solo(initial);
  solo.applies = false;
  solo.Run(solo.raft.Campaign());
  solo.Receive(2, VoteReply{true, false, Index(1), Term(1)});
  EXPECT_EQ(solo.raft.role(), Role::kPreCandidate);
  solo.Receive(2, VoteReply{true, false, Index(2), Term(1)});
  EXPECT_EQ(solo.raft.role(), Role::kFollower);
}

// Entry 2 is a committed configuration, and more may follow it.
InitialState WithUnappliedConfigurations(const std::vector<Configuration>& configurations) {
  InitialState initial = WithLog({1});
  for (const Configuration& configuration : configurations)
    initial.entries.push_back(ConfigurationEntry(1, initial.entries.size() + 1, configuration));
  initial.hard_state.commit = Index(2);
  return initial;
}

TEST(StuckApply, AVoterCampaignsLateByItsAppliedConfiguration) {
  Solo solo(WithUnappliedConfigurations({Voters({1, 2, 3, 4})}));
  solo.applies = false;
  EXPECT_GE(solo.TicksUntilPreVote().value_or(0), 300U);
  solo.Receive(2, Answers(true, true), 2);
  solo.Receive(2, Answers(false, true));
  EXPECT_EQ(solo.raft.role(), Role::kLeader);
  solo.Run(solo.raft.ProposeConfiguration(Voters({1, 2}), 0));
  EXPECT_EQ(solo.proposed.refusal, ProposeRefusal::kConfigurationPending);
}

TEST(StuckApply, ASecondConfigurationPreventsTheCampaignEvenIfItIsNotCommitted) {
  Solo solo(WithUnappliedConfigurations({Voters({1, 2, 3, 4}), Voters({1, 2, 3, 4, 5})}));
  solo.applies = false;
  EXPECT_EQ(solo.TicksUntilPreVote(), std::nullopt);
}

TEST(StuckApply, TheCampaignEndsWhenTheConfigurationIsApplied) {
  Solo solo(WithUnappliedConfigurations({Voters({2, 3})}));
  solo.applies = false;
  ASSERT_TRUE(solo.TicksUntilPreVote().has_value());
  solo.Receive(2, Answers(true, true), 2);
  ASSERT_EQ(solo.raft.role(), Role::kCandidate);
  solo.CatchUp();
  solo.Receive(2, Answers(false, true));
  EXPECT_EQ(solo.raft.role(), Role::kFollower);
}

TEST(LeaderEvents, TheSameLeaderInANewTermIsNews) {
  Solo solo;
  solo.Follow(2, 1);
  solo.events.clear();
  solo.Follow(2, 3);
  ASSERT_EQ(solo.events.size(), 1U);
  EXPECT_EQ(std::get<LeaderChanged>(solo.events[0]).term, Term(3));
}

}  // namespace
}  // namespace lockstep::raft::testing
