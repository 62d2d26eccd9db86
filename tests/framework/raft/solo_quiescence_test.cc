// What keeps one core from falling silent, and what wakes it.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>

#include "tests/framework/raft/solo.h"

namespace lockstep::raft::testing {
namespace {

using Happenings = std::map<std::string, std::function<void(Solo&)>>;

Options Quiescing(uint64_t seed = 1) {
  Options options = SoloOptions(seed);
  options.quiesce_ticks = 50;
  return options;
}

Heartbeat LastHeartbeat(uint64_t commit = 1, uint64_t last_index = 1) {
  return {.commit = Index(commit), .last_index = Index(last_index), .quiesce = true};
}

void LeadInSilence(Solo& solo) {
  solo.Lead();
  solo.TickWith(50, {2, 3});
  ASSERT_TRUE(solo.raft.quiesced());
  solo.sent.clear();
}

void FollowInSilence(Solo& solo) {
  solo.Receive(2, LastHeartbeat(), 1);
  ASSERT_TRUE(solo.raft.quiesced());
  solo.sent.clear();
}

TEST(SilentLeader, FallsSilentWhenNothingHasHappenedForLongEnough) {
  const Happenings happenings = {
      {"a wake", [](Solo& solo) { solo.Run(solo.raft.Wake()); }},
      {"an acknowledgement", [](Solo& solo) { solo.Acknowledge(2); }},
      {"an answer to a read", [](Solo& solo) { solo.Receive(2, HeartbeatReply{.read = 1}); }},
  };
  for (const auto& [name, happen] : happenings) {
    Solo solo(Quiescing());
    solo.Lead();
    solo.TickWith(40, {2, 3});
    happen(solo);
    solo.TickWith(49, {2, 3});
    EXPECT_FALSE(solo.raft.quiesced()) << name;
    solo.TickWith(1, {2, 3});
    EXPECT_TRUE(solo.raft.quiesced()) << name;
  }
}

TEST(SilentLeader, StaysAwakeWhileAnythingIsUnfinished) {
  const auto commit = [](Solo& solo) {
    solo.Propose();
    for (const uint64_t peer : {2, 3}) solo.Acknowledge(peer);
  };
  const Happenings happenings = {
      {"a hand-over", [](Solo& solo) { solo.Run(solo.raft.TransferLeadership(N(2))); }},
      {"a read", [](Solo& solo) { solo.Run(solo.raft.Read(ReadId(1))); }},
      {"applying", [&](Solo& solo) { solo.applies = false, commit(solo); }},
      {"a write",
       [](Solo& solo) {
         solo.Run(solo.raft.ProposeConfiguration(Voters({1, 2, 3}), 0));
         solo.persists = false;  // the commit index is saved when the change is applied
         for (const uint64_t peer : {2, 3}) solo.Acknowledge(peer);
       }},
      {"a snapshot",
       [](Solo& solo) { solo.Receive(2, HeartbeatReply{.wants_snapshot = Index(1)}); }},
  };
  for (const auto& [name, happen] : happenings) {
    Solo solo(Quiescing());
    solo.Lead();
    happen(solo);
    solo.TickWith(90, {2, 3});
    EXPECT_FALSE(solo.raft.quiesced()) << name;
  }
}

TEST(SilentLeader, StaysAwakeForABetterLeaderAndForAFollowerThatItDoesNotHear) {
  Solo yields(Quiescing());
  yields.Lead();
  yields.TickWith(90, {2, 3}, {.priority = 1});
  EXPECT_FALSE(yields.raft.quiesced());
  Options patient = Quiescing();
  patient.quiesce_ticks = 300;
  Solo misses(patient);
  misses.Lead();
  misses.TickWith(400, {2});
  EXPECT_FALSE(misses.raft.quiesced());
}

TEST(SilentLeader, StaysAwakeForAFollowerWhoseAppendWasLost) {
  Options options = Quiescing();
  options.inflight_messages_max = 1;
  Solo solo(options);
  solo.Lead();
  solo.Propose();
  solo.Acknowledge(3);
  solo.TickWith(90, {2, 3});
  EXPECT_FALSE(solo.raft.quiesced());
}

TEST(SilentLeader, TakesItsFollowersForAliveWhenItWakes) {
  Options options = Quiescing();
  options.quiesce_ticks = options.election_ticks;
  Solo solo(options);
  solo.Lead();
  solo.TickWith(100, {2, 3});
  ASSERT_TRUE(solo.raft.quiesced());
  solo.Run(solo.raft.Wake());
  EXPECT_TRUE(solo.Peer(2).recently_active);
}

TEST(SilentLeader, WakesItsFollowersForWhateverItIsAsked) {
  const Happenings happenings = {
      {"a proposal", [](Solo& solo) { solo.Propose(); }},
      {"a read", [](Solo& solo) { solo.Run(solo.raft.Read(ReadId(1))); }},
      {"a change",
       [](Solo& solo) {
         solo.Run(solo.raft.ProposeConfiguration(Voters({1, 2}), 0));
       }},
      {"a hand-over", [](Solo& solo) { solo.Run(solo.raft.TransferLeadership(N(2))); }},
      {"a lost state",
       [](Solo& solo) { solo.Receive(2, HeartbeatReply{.wants_snapshot = Index(1)}); }},
  };
  for (const auto& [name, happen] : happenings) {
    Solo solo(Quiescing());
    LeadInSilence(solo);
    happen(solo);
    EXPECT_FALSE(solo.raft.quiesced()) << name;
    EXPECT_FALSE(solo.Take<Heartbeat>(3).empty()) << name;
  }
}

TEST(SilentLeader, SleepsThroughLateAnswersAndTheSilenceOfStrangers) {
  Solo solo(Quiescing());
  LeadInSilence(solo);
  solo.Receive(2, HeartbeatReply{});
  solo.Run(solo.raft.PeerSilent(N(9)));
  solo.Run(solo.raft.Unreachable(N(9)));
  EXPECT_TRUE(solo.raft.quiesced());
}

TEST(SilentLeader, GivesItsFollowersOneTimeoutAfterItWakes) {
  Solo solo(Quiescing());
  LeadInSilence(solo);
  solo.Propose();
  solo.Tick(99);
  EXPECT_EQ(solo.raft.role(), Role::kLeader);
  solo.Tick();
  EXPECT_EQ(solo.raft.role(), Role::kFollower);
}

TEST(SilentFollower, TellsItsLeaderIfItCannotFallSilent) {
  const auto refuses = [](Solo& solo, const Heartbeat& heartbeat) {
    solo.sent.clear();
    solo.Receive(2, heartbeat, solo.raft.term().value());
    const std::vector<HeartbeatReply> replies = solo.Take<HeartbeatReply>();
    return !solo.raft.quiesced() && replies.size() == 1 && replies[0].awake;
  };
  Solo longer(Quiescing(), WithLog({1, 1}));
  EXPECT_TRUE(refuses(longer, LastHeartbeat()));
  Solo uncommitted(Quiescing(), WithLog({1}));
  EXPECT_TRUE(refuses(uncommitted, LastHeartbeat(0, 1)));
  Solo writing(Quiescing(), WithLog({1}));
  writing.persists = false;
  writing.Follow(2, 2);
  EXPECT_TRUE(refuses(writing, LastHeartbeat()));
  Solo reading(Quiescing(), WithLog({1}));
  reading.Follow(2, 1);
  reading.Run(reading.raft.Read(ReadId(1)));
  EXPECT_TRUE(refuses(reading, LastHeartbeat()));
  Solo stateless(Quiescing(), WithLostState(1));
  EXPECT_TRUE(refuses(stateless, LastHeartbeat()));
  InitialState repaired = WithSnapshot(1);
  repaired.hard_state.abstains = true;
  Solo abstaining(Quiescing(), repaired);
  EXPECT_TRUE(refuses(abstaining, LastHeartbeat()));
  InitialState changing = WithLog({1});
  changing.entries[0] = ConfigurationEntry(1, 1, Voters({1, 2}));
  Solo heir(Quiescing(), changing);
  heir.applies = false;
  heir.Receive(2, Heartbeat{Index(1)});
  heir.Receive(2, TimeoutNow{});
  EXPECT_TRUE(refuses(heir, LastHeartbeat()));
}

TEST(SilentFollower, WakesForItsLeaderWithoutWakingItBack) {
  for (const MessageBody& body : {MessageBody(Heartbeat{}), MessageBody(ReadIndexReply{})}) {
    Solo solo(Quiescing(), WithLog({1}));
    FollowInSilence(solo);
    solo.Receive(2, body);
    EXPECT_FALSE(solo.raft.quiesced());
    for (const HeartbeatReply& reply : solo.Take<HeartbeatReply>()) EXPECT_FALSE(reply.awake);
  }
}

TEST(SilentFollower, WakesItsLeaderForAnybodyElse) {
  const Happenings happenings = {
      {"a pre-vote",
       [](Solo& solo) {
         solo.Receive(3, VoteRequest{true, false, {}, {}, {}, {}});
       }},
      {"a new term", [](Solo& solo) { solo.Receive(2, TimeoutNow{}, 2); }},
      {"a read", [](Solo& solo) { solo.Run(solo.raft.Read(ReadId(1))); }},
      {"a campaign", [](Solo& solo) { solo.Run(solo.raft.Campaign()); }},
  };
  for (const auto& [name, happen] : happenings) {
    Solo solo(Quiescing(), WithLog({1}));
    FollowInSilence(solo);
    happen(solo);
    EXPECT_FALSE(solo.raft.quiesced()) << name;
    const std::vector<HeartbeatReply> replies = solo.Take<HeartbeatReply>(2);
    EXPECT_TRUE(replies.size() == 1 && replies[0].awake) << name;
  }
}

TEST(SilentFollower, OnlyASilentOneCaresAboutASilentNode) {
  Solo solo(Quiescing());
  solo.Follow(2, 1);
  solo.Run(solo.raft.PeerSilent(N(2)));
  EXPECT_EQ(solo.raft.leader(), N(2));
}

}  // namespace
}  // namespace lockstep::raft::testing
