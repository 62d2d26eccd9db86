// Stamps stay close to the time of day.
#include <gtest/gtest.h>

#include "tests/kv/cluster/bank_cluster.h"

namespace lockstep::system {
namespace {

void ExpectStampOfNow(BankCluster& bank, int id) {
  const WallTime before = bank.node(id).clock().Wall();
  const ranges::Stamp stamp = bank.Write(id);
  EXPECT_GE(stamp, before.ns);
  EXPECT_LE(stamp, bank.node(id).clock().Wall().ns + Duration(Seconds(1)).count());
}

TEST(StampClock, DoesNotLagAfterAStop) {
  BankCluster bank(1, 1);
  for (const int id : {1, 2, 3}) bank.node(id).Kill();
  bank.world().RunFor(Seconds(3600));
  for (const int id : {1, 2}) bank.Start(id);
  ExpectStampOfNow(bank, 1);
}

TEST(StampClock, DoesNotLagAfterAnElectionInAnIdleCluster) {
  BankCluster bank(2, 1);
  bank.world().RunFor(Seconds(20));
  const int leader = bank.ClockLeader();
  bank.node(leader).Kill();
  ExpectStampOfNow(bank, 1 + leader % 3);
}

TEST(StampClock, FollowsAMajorityOfClocksButNotTheLeaderAlone) {
  BankCluster bank(3, 1);
  const int leader = bank.ClockLeader();
  const int other = 1 + leader % 3;
  bank.node(leader).clock().StepWall(Seconds(86'400));
  bank.world().RunFor(Seconds(40));
  const ranges::Stamp stamp = bank.Write(other);
  EXPECT_LT(stamp, bank.node(other).clock().Wall().ns + Duration(Seconds(10)).count());
  bank.node(other).clock().StepWall(Seconds(86'400));
  bank.world().RunFor(Seconds(40));
  ExpectStampOfNow(bank, other);
}

}  // namespace

}  // namespace lockstep::system
