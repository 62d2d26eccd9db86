// Commit offers and direct reads. Node 1 leads, and its no-op has index 1.
#include <gtest/gtest.h>

#include <variant>

#include "workloads/raft/support.h"

namespace lockstep::raft::testing {
namespace {

void LeadWithShortcuts(Cluster& cluster) {
  cluster.EnableShortcuts();
  cluster.Campaign(1);
  cluster.Settle();
}

// Half a round trip: delivers what is in flight, but not the answers to it.
void Hop(Cluster& cluster) {
  for (size_t left = cluster.network().size(); left > 0; --left) cluster.Deliver(0);
}

void OfferAnEntry(Cluster& cluster) {
  cluster.Propose(1, "x");
  cluster.PersistOne(1);
  Hop(cluster);
}

// Only node 2 knows that index 2 is committed.
void CommitAtAFollower(Cluster& cluster) {
  LeadWithShortcuts(cluster);
  OfferAnEntry(cluster);
  cluster.PersistOne(2);
  cluster.network().clear();
  ASSERT_EQ(cluster.raft(2).commit(), Index(2));
  ASSERT_EQ(cluster.raft(1).commit(), Index(1));
}

TEST(CommitOffer, NeedsTheEntryOnBothDisks) {
  Cluster cluster(3);
  LeadWithShortcuts(cluster);
  cluster.Propose(1, "x");
  Hop(cluster);
  cluster.PersistOne(2);
  cluster.network().clear();
  EXPECT_EQ(cluster.raft(2).commit(), Index(1));
  cluster.PersistOne(1);
  Hop(cluster);
  EXPECT_EQ(cluster.raft(2).commit(), Index(2));
  EXPECT_EQ(cluster.raft(3).commit(), Index(1));
}

TEST(CommitOffer, ReplacesTheCommitNotice) {
  Cluster cluster(3);
  LeadWithShortcuts(cluster);
  OfferAnEntry(cluster);
  cluster.PersistOne(2);
  cluster.PersistOne(3);
  Hop(cluster);
  EXPECT_EQ(cluster.raft(1).commit(), Index(2));
  EXPECT_TRUE(cluster.network().empty());
}

TEST(CommitOffer, IsNotMadeWithFiveVotersOrLeases) {
  Cluster five(5);
  Cluster leased(3, 1, [](Options& options) { options.lease_ns = 1000; });
  for (Cluster* cluster : {&five, &leased}) {
    LeadWithShortcuts(*cluster);
    OfferAnEntry(*cluster);
    cluster->PersistOne(2);
    EXPECT_EQ(cluster->raft(2).commit(), Index(1));
  }
}

TEST(CommitOffer, IsNotMadeWhileTheMembersChange) {
  Cluster cluster(3);
  LeadWithShortcuts(cluster);
  cluster.ProposeConfiguration(1, Voters({1, 3}));
  cluster.PersistOne(1);
  Hop(cluster);
  cluster.PersistOne(2);
  EXPECT_EQ(cluster.raft(2).commit(), Index(1));
}

TEST(CommitOffer, ReadsCoverWhatOnlyAFollowerHasCommitted) {
  for (const uint64_t reader : {1U, 3U}) {
    for (const bool restarts : {false, true}) {
      Cluster cluster(3);
      CommitAtAFollower(cluster);
      if (restarts) {
        cluster.Crash(2);
        cluster.Restart(2);
      }
      cluster.Read(reader, 1);
      Hop(cluster);
      Hop(cluster);
      EXPECT_TRUE(cluster.node(reader).reads.empty());
      cluster.Settle();
      ASSERT_EQ(cluster.node(reader).reads.size(), 1U);
      EXPECT_EQ(cluster.node(reader).reads[0].index, Index(2));
    }
  }
}

TEST(CommitOffer, ReadsGoOnWhileNoFollowerCanWrite) {
  for (const uint64_t reader : {1U, 2U}) {
    Cluster cluster(3);
    LeadWithShortcuts(cluster);
    OfferAnEntry(cluster);
    cluster.Read(reader, 1);
    for (int ticks = 0; ticks < 20; ++ticks) {
      Hop(cluster);
      cluster.Tick(reader);
    }
    ASSERT_EQ(cluster.node(reader).reads.size(), 1U);
    EXPECT_EQ(cluster.node(reader).reads[0].index, Index(1));
  }
}

TEST(DirectRead, TakesOneRoundTrip) {
  for (const uint64_t voters : {2U, 3U, 5U, 7U}) {
    Cluster cluster(voters);
    LeadWithShortcuts(cluster);
    cluster.Read(2, 1);
    EXPECT_EQ(cluster.network().size(), voters <= 3 ? 1 : voters - 1);
    Hop(cluster);
    Hop(cluster);
    EXPECT_EQ(cluster.node(2).reads.size(), 1U) << voters << " voters";
  }
}

TEST(DirectRead, FailsInAMinorityWithTheLeader) {
  Cluster cluster(5);
  LeadWithShortcuts(cluster);
  cluster.set_drop([](const Message& m) { return (m.from > N(2)) != (m.to > N(2)); });
  cluster.Read(2, 1);
  cluster.RunTicks(300);
  EXPECT_TRUE(cluster.node(2).reads.empty());
  EXPECT_EQ(cluster.node(2).reads_failed.size(), 1U);
}

TEST(DirectRead, FallsBackIfOnlyTheLeaderIsReachable) {
  Cluster cluster(5);
  LeadWithShortcuts(cluster);
  cluster.set_drop([](const Message& m) { return m.from != N(1) && m.to != N(1); });
  cluster.Read(2, 1);
  cluster.RunTicks(12);
  EXPECT_EQ(cluster.node(2).reads.size(), 1U);
  cluster.Read(2, 2);
  cluster.Settle();
  EXPECT_EQ(cluster.node(2).reads.size(), 2U) << "the next read does not wait again";
  cluster.set_drop([](const Message&) { return false; });
  cluster.RunTicks(300);
  cluster.Read(2, 3);
  Hop(cluster);
  Hop(cluster);
  EXPECT_EQ(cluster.node(2).reads.size(), 3U) << "direct reads resume";
}

TEST(DirectRead, FallsBackWhileTheMembersChange) {
  Cluster cluster(3);
  LeadWithShortcuts(cluster);
  cluster.ProposeConfiguration(1, Voters({1, 2}));
  cluster.Read(2, 1);
  Hop(cluster);
  Hop(cluster);
  EXPECT_TRUE(cluster.node(2).reads.empty());
  cluster.Settle();
  EXPECT_EQ(cluster.node(2).reads.size(), 1U);
}

TEST(ReadRounds, AreBoundedWhileNobodyAnswers) {
  Cluster cluster(3);
  LeadWithShortcuts(cluster);
  for (uint64_t id = 1; id <= 1025; ++id) {
    cluster.Read(1, id);
    cluster.network().clear();
  }
  EXPECT_EQ(cluster.node(1).reads_failed.size(), 1U);
  cluster.RunTicks(20);
  EXPECT_EQ(cluster.node(1).reads.size(), 1024U);
}

}  // namespace
}  // namespace lockstep::raft::testing
