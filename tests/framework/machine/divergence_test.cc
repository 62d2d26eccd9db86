// Replicas that apply an entry differently.
#include "tests/framework/machine/machine_cluster.h"

namespace lockstep::replica {
namespace {

using testing::HasSubstr;

Program Storing(const std::string& value) {
  return {.custom = [value](machine::ApplyContext& context) {
    context.store().Put(machine::Column::kPrimary, "before", "equal");
    context.store().Put(machine::Column::kPrimary, "job/7", value);
    context.store().Put(machine::Column::kIndex, "job/7", "equal");
    return "done";
  }};
}

class Divergences : public MachineCluster {
 protected:
  // Returns the index of the entry that is applied differently.
  uint64_t Diverge() {
    Propose(1, "a");
    Propose(1, "custom");
    const uint64_t index = Status(1).applied.value();
    Propose(1, "a");
    Settle();
    return index;
  }
  std::string Alarm(uint64_t id) { return Status(id).divergence.value_or(Divergence()).message; }
  bool Serves(uint64_t id) {
    return !Read(id, "a").starts_with("UNAVAILABLE: the state of this member has diverged");
  }
};

TEST_F(Divergences, TheAlarmNamesIndexCommandAndKeyAndTheMinorityStopsServing) {
  Start(Storing("right"));
  Restart(3, Storing("wrong"));
  const uint64_t index = Diverge();
  const std::string what =
      absl::StrCat(" diverged at index ", index,
                   R"( (command of 6 bytes: "custom"): key "job/7" of column 1 differs)");
  EXPECT_EQ(Alarm(3), "group 1: member 3 and member 1" + what);
  EXPECT_EQ(Alarm(2), "group 1: member 2 and member 3" + what);
  EXPECT_FALSE(Serves(3));
  EXPECT_THAT(Propose(3, "a"), HasSubstr("use another member"));
  EXPECT_EQ(Propose(2, "a"), "111");
  cluster_->node(2).Kill();
  EXPECT_EQ(Propose(1, "a"), "1111") << "it still counts for the quorum";
}

TEST_F(Divergences, MonitorsSeeTheAlarmOfAnyGroup) {
  Start(Storing("right"), 2);
  Restart(3, Storing("wrong"));
  Propose(1, "custom", 2);
  const uint64_t index = cluster_->replica(1, 2)->status().applied.value();
  Settle();
  const std::string brief = absl::StrCat("replicas of group 2 differ at index ", index);
  EXPECT_THAT(Page(3, "/health"), HasSubstr(R"("false","reason":"ALARM DIVERGED: )" + brief));
  EXPECT_THAT(Page(3, "/health?exclude=DIVERGED"), HasSubstr("true"));
  EXPECT_THAT(Page(3, "/readyz"), HasSubstr("[-]data_corruption failed: " + brief));
  EXPECT_EQ(Page(3, "/livez"), "ok\n");
  EXPECT_THAT(Page(1, "/health?verbose"), HasSubstr(R"("true","reason":"","warnings":[")" + brief));
  EXPECT_THAT(Page(1, "/metrics"), HasSubstr("\nlockstep_diverged_groups 1\n"));
  EXPECT_THAT(Page(3, "/metrics"),
              HasSubstr(absl::StrCat("lockstep_divergence_index{group=\"2\"} ", index, "\n")));
}

TEST_F(Divergences, ADivergedLeaderHandsOverDespiteItsPriority) {
  Start(Storing("right"));
  Program wrong = Storing("wrong");
  wrong.configure = [](NodeOptions& node) { node.raft.priority = 9; };
  Restart(1, wrong);
  MakeLeader(1);
  Diverge();
  const raft::Term term = Status(2).term;
  Settle();
  EXPECT_NE(Leader(), 1u);
  EXPECT_EQ(Status(2).term, term);
  EXPECT_FALSE(Serves(1));
  EXPECT_EQ(Read(2, "job/7"), "right");
}

TEST_F(Divergences, WithoutAMajorityOnlyTheLeaderServes) {
  Start(Storing("one"));
  Restart(2, Storing("two"));
  Restart(3, Storing("three"));
  Diverge();
  for (const uint64_t leader : {1, 2}) {
    MakeLeader(leader);
    for (const uint64_t id : {1, 2, 3}) {
      EXPECT_EQ(Serves(id), id == leader);
      EXPECT_THAT(Page(id, "/health"), HasSubstr("ALARM DIVERGED"));
    }
  }
}

TEST_F(Divergences, BothServeUntilTheThirdMemberDecides) {
  Start(Storing("right"));
  Restart(3, Storing("wrong"));
  cluster_->node(2).Kill();
  Diverge();
  EXPECT_TRUE(Serves(1) && Serves(3));
  EXPECT_THAT(Page(1, "/health"), HasSubstr("ALARM DIVERGED"));
  Restart(2, Storing("right"));
  EXPECT_FALSE(Serves(3));
  EXPECT_THAT(Page(1, "/health"), HasSubstr("true"));
}

TEST_F(Divergences, AResultAloneRaisesTheAlarmAndACorrectReplayClearsIt) {
  const Program right{.custom = [](auto&) { return "right"; }};
  Start(right);
  Restart(3, {.custom = [](auto&) { return "wrong"; }});
  Diverge();
  EXPECT_THAT(Alarm(3), HasSubstr("\"custom\"): the results differ"));
  Restart(3, right);
  ExpectAllVerified();
}

TEST_F(Divergences, TheAlarmSurvivesRestartsAndAnUpgradeUntilASnapshotRepairs) {
  compacts_ = true;
  Start(Storing("right"));
  Restart(3, Storing("wrong"));
  Diverge();
  ASSERT_EQ(FinishUpgrade(), "OK");
  Settle();
  RestartAll(Storing("right"));
  EXPECT_THAT(Alarm(3), HasSubstr("diverged at or before index"));
  EXPECT_FALSE(Serves(3));
  RestartWithoutState(3, Storing("right"));
  ExpectAllVerified();
  EXPECT_EQ(Read(3, "job/7"), "right");
  EXPECT_GT(cluster_->counter().snapshots, 0u);
}

TEST_F(Divergences, MembersThatBeganWithoutHashesAreComparedOnceTheUpgradeIsFinished) {
  compacts_ = true;
  Start({.configure = [](NodeOptions& node) { node.protocol_version_max = 6; }});
  for (const uint64_t id : {1, 2, 3}) {
    Restart(id, Storing(id == 3 ? "wrong" : "right"));
    Propose(id, "b");
    Settle();
  }
  ASSERT_EQ(FinishUpgrade(), "OK");
  ExpectAllVerified();
  EXPECT_EQ(alarms_, 0);
  Diverge();
  EXPECT_FALSE(Serves(3));
}

TEST_F(Divergences, AMemberWithTheCheckOffIsLeftOut) {
  Start(Storing("right"));
  Program unchecked = Storing("wrong");
  unchecked.configure = [](NodeOptions& node) { node.divergence_check_interval = Duration(0); };
  Restart(3, unchecked);
  Diverge();
  EXPECT_EQ(alarms_, 0);
  EXPECT_EQ(Status(1).verified, Status(1).applied);
}

}  // namespace
}  // namespace lockstep::replica
