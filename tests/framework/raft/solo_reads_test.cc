// Linearizable reads and leases at one core.
#include <gtest/gtest.h>

#include "tests/framework/raft/solo.h"

namespace lockstep::raft::testing {
namespace {

constexpr int64_t kHourNs = int64_t{3600} * 1'000'000'000;

Options Leasing() {
  Options options = SoloOptions();
  options.lease_ns = 1000;
  return options;
}

TEST(ForwardedReads, AreAnsweredOnceAndOnlyByTheLeader) {
  Solo solo;
  solo.Follow(2, 1);
  for (const uint64_t id : {1, 2}) solo.Run(solo.raft.Read(ReadId(id)));
  solo.Receive(3, ReadIndexReply{ReadId(1), Index(4), false});
  EXPECT_TRUE(solo.reads.empty());
  for (int copy = 0; copy < 2; ++copy) solo.Receive(2, ReadIndexReply{ReadId(1), Index(7), false});
  EXPECT_EQ(solo.reads.size(), 1U);
  solo.Receive(2, ReadIndexReply{ReadId(2), Index(0), true});
  EXPECT_EQ(solo.reads_failed, std::vector<ReadId>{ReadId(2)});
}

TEST(ForwardedReads, AreRefusedWhenTheLeaderStepsDownAndAfterwards) {
  Solo solo;
  solo.Lead();
  solo.Receive(2, ReadIndexRequest{ReadId(1)});
  solo.Receive(2, ReadIndexRequest{ReadId(2)});
  solo.Receive(3, Heartbeat{}, 2);
  solo.Receive(2, ReadIndexRequest{ReadId(3)}, 1);
  const std::vector<ReadIndexReply> replies = solo.Take<ReadIndexReply>(2);
  ASSERT_EQ(replies.size(), 3U);
  for (const ReadIndexReply& reply : replies) EXPECT_TRUE(reply.rejected);
  EXPECT_TRUE(solo.reads_failed.empty()) << "the ids are those of another node";
}

TEST(ReadRounds, AskVotersOnly) {
  Solo solo(WithLog({}, WithLearners({1, 2, 3}, {4})));
  solo.Lead();
  solo.Run(solo.raft.Read(ReadId(1)));
  EXPECT_TRUE(solo.Take<Heartbeat>(4).empty());
  EXPECT_EQ(solo.Take<Heartbeat>().size(), 2U);
}

TEST(Promises, AreMadeOnlyIfBothSidesHaveLeases) {
  for (const bool has_leases : {true, false}) {
    for (const int64_t stamp_ns : {0, 5}) {
      Solo solo(has_leases ? Leasing() : SoloOptions(), WithLog({1}));
      solo.Receive(2, Heartbeat{.commit = Index(0), .stamp_ns = stamp_ns}, 1);
      const HeartbeatReply reply = solo.Take<HeartbeatReply>().at(0);
      EXPECT_EQ(reply.stamp_ns, has_leases ? stamp_ns : 0);
      EXPECT_EQ(reply.promise_ns, has_leases && stamp_ns > 0 ? 1000 : 0);
    }
  }
}

TEST(Promises, ThatCannotBeTrueGiveNoLease) {
  const auto gives_lease = [](const Options& options, int64_t stamp_ns, int64_t promise_ns) {
    Solo solo(options);
    solo.raft.SetTime(100);
    solo.Lead();
    solo.Receive(2, HeartbeatReply{.stamp_ns = stamp_ns, .promise_ns = promise_ns});
    return solo.raft.has_lease();
  };
  EXPECT_TRUE(gives_lease(Leasing(), 100, 1000));
  EXPECT_TRUE(gives_lease(Leasing(), 100, kHourNs));
  EXPECT_FALSE(gives_lease(Leasing(), 100, kHourNs + 1));
  EXPECT_FALSE(gives_lease(Leasing(), 101, 1000));
  EXPECT_FALSE(gives_lease(Leasing(), 0, 1000));
  EXPECT_FALSE(gives_lease(SoloOptions(), 100, 1000));
}

TEST(Promises, AreNotAskedForWithoutLeases) {
  Solo solo;
  solo.raft.SetTime(100);
  solo.Lead();
  solo.Tick(10);
  EXPECT_EQ(solo.Take<Heartbeat>().at(0).stamp_ns, 0);
}

TEST(Promises, GiveNoLeaseBeforeTheNoopIsCommitted) {
  Solo solo(Leasing());
  solo.raft.SetTime(100);
  solo.Win();
  solo.Receive(2, HeartbeatReply{.stamp_ns = 100, .promise_ns = 1000});
  EXPECT_FALSE(solo.raft.has_lease());
}

TEST(Promises, ARestartKeepsOneForTheTimeOfALease) {
  InitialState initial = WithLog({1});
  initial.now_ns = 5000;
  Solo without(initial);
  without.Run(without.raft.Campaign());
  EXPECT_EQ(without.raft.role(), Role::kPreCandidate);
  Solo solo(Leasing(), initial);
  EXPECT_FALSE(solo.raft.has_lease());
  for (const int64_t now_ns : {5999, 6000}) {
    solo.raft.SetTime(now_ns);
    solo.Run(solo.raft.Campaign());
    EXPECT_EQ(solo.raft.role(), now_ns == 6000 ? Role::kPreCandidate : Role::kFollower);
  }
}

}  // namespace
}  // namespace lockstep::raft::testing
