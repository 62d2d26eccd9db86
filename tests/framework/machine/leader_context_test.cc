// What a leader's duty can see.
#include "tests/framework/machine/machine_cluster.h"

namespace lockstep::replica {
namespace {

using LeaderDuties = MachineCluster;

TEST_F(LeaderDuties, ADutyWaitsForTheStateAndEachLeaderHasAHigherTerm) {
  std::map<uint64_t, NodeId> leaders;  // by term
  Start({.duty = [&](Fiber& fiber, machine::LeaderContext& leader) {
    if (!leader.CatchUp(fiber, Deadline(fiber)).ok()) return;
    while (!leader.View().value()->Get(fiber, machine::Column::kPrimary, "job").value()) {
      leader.AwaitApplied(fiber, leader.applied_index() + 1, kNoDeadline);
    }
    leaders[leader.term()] = leader.environment().node;
    CHECK_OK(leader.Propose(fiber, "seen", Deadline(fiber)).status());
  }});
  EXPECT_TRUE(leaders.empty());
  Propose(3, "job");
  MakeLeader(2);
  const uint64_t term = Status(2).term.value();
  EXPECT_EQ(leaders, (std::map<uint64_t, NodeId>{{term - 1, NodeId(1)}, {term, NodeId(2)}}));
  EXPECT_EQ(Read(3, "seen"), "11");
}

}  // namespace
}  // namespace lockstep::replica
