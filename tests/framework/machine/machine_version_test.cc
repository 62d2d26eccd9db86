// Rolling upgrades of a state machine.
#include "tests/framework/machine/machine_cluster.h"

namespace lockstep::replica {
namespace {

using testing::HasSubstr;
using MachineVersions = MachineCluster;

constexpr char kTooOld[] =
    "this program is too old: group 1 is at state machine version 2, and the program supports only "
    "up to 1; use the newer program";

TEST_F(MachineVersions, ANewClusterBeginsAtTheHighestVersion) {
  Start({.version = 3});
  EXPECT_EQ(Propose(2, "new"), "3");
  EXPECT_EQ(Read(3, "migrations"), "23");
  EXPECT_THAT(Page(1, "/metrics"), HasSubstr("\nlockstep_machine_version 3\n"));
  ExpectAllVerified();
}

TEST_F(MachineVersions, TheVeryFirstCommandMayNeedTheInitialVersion) {
  Start({.version = 3, .configure = [](NodeOptions& node) { node.initial_machine_version = 2; }},
        2);
  EXPECT_EQ(Propose(2, "new", 2), "2");
}

TEST_F(MachineVersions, TheFirstCommandOfAHostedGroupMayNeedTheInitialVersion) {
  const auto configure = [](NodeOptions& node) {
    node.protocol_version_max = 8;  // with 9, an agreement precedes the first command anyway
    node.describe_hosted = [](const auto&, runtime::Environment&) -> absl::StatusOr<HostedService> {
      return HostedService{.machine = std::make_unique<ProgramMachine>(Program{.version = 2}),
                           .initial_machine_version = 2};
    };
    node.host_groups = [](Fiber&, GroupHost& host, GroupClient&, runtime::Environment&) {
      host.Open({{GroupId(2), {NodeId(1), NodeId(2), NodeId(3)}, ""}});
    };
  };
  Start({.configure = configure});
  EXPECT_EQ(Propose(2, "new", 2), "2");
}

TEST_F(MachineVersions, FurtherGroupsOfANewClusterReachTheHighestVersion) {
  Start({.version = 2, .configure = [](NodeOptions& node) { node.is_new_cluster = true; }}, 2);
  EXPECT_EQ(Propose(2, "new", 2), "2");
}

TEST_F(MachineVersions, ANewCommandIsRefusedUntilTheUpgradeIsFinishedAndInEveryReplay) {
  Start({});
  Restart(3, {.version = 2});
  EXPECT_EQ(Propose(3, "new"),
            "FAILED_PRECONDITION: the command needs state machine version 2, and the cluster is at "
            "version 1; upgrade all members and run `lockstep upgrade finish`");
  // The old program does not know that it should keep the command out of the log.
  EXPECT_EQ(Propose(1, "new"), "unknown command");
  EXPECT_EQ(Propose(3, "a"), "1");
  RestartAll({.version = 2});
  ASSERT_EQ(FinishUpgrade(), "OK");
  EXPECT_EQ(Propose(2, "a"), "12");
  RestartAll({.version = 2});
  EXPECT_EQ(Propose(1, "new"), "2");
  EXPECT_EQ(Read(2, "a"), "12");
  EXPECT_EQ(Read(3, "migrations"), "2");
  ExpectAllVerified();
  EXPECT_EQ(alarms_, 0);
}

TEST_F(MachineVersions, ARetryOfARefusedCommandRunsNowhere) {
  compacts_ = true;
  Start({});
  Restart(3, {.version = 2});
  EXPECT_EQ(ProposeOnce(1, "new"), "unknown command");
  Settle();
  RestartAll({.version = 2});
  ASSERT_EQ(FinishUpgrade(), "OK");
  EXPECT_EQ(ProposeOnce(1, "new"), "unknown command");
  EXPECT_THAT(ProposeOnce(3, "new"), HasSubstr("send it as a new request"));
  EXPECT_EQ(Propose(3, "new"), "2");
  ExpectAllVerified();
  EXPECT_EQ(alarms_, 0);
}

TEST_F(MachineVersions, ResultsAreComparedAgainAfterARefusedCommand) {
  Start({.custom = [](auto&) { return "right"; }});
  ASSERT_EQ(FinishUpgrade(), "OK");
  Restart(3, {.version = 2, .custom = [](auto&) { return "wrong"; }});
  EXPECT_EQ(Propose(1, "new"), "unknown command");
  ExpectAllVerified();
  Propose(1, "custom");
  Settle();
  EXPECT_THAT(Read(3, "a"), HasSubstr("has diverged"));
}

TEST_F(MachineVersions, AnUnknownCommandStaysOutOfTheLog) {
  Start({});
  const raft::Index before = Status(1).last_index;
  EXPECT_THAT(Propose(2, "unheard of"), HasSubstr("is unknown in state machine version 1"));
  EXPECT_EQ(Status(1).last_index, before);
}

TEST_F(MachineVersions, FinishingNamesTheMemberThatIsOldOrDown) {
  Start({});
  Restart(2, {.version = 2});
  Restart(3, {.version = 2});
  for (const uint64_t leader : {1, 2}) {
    MakeLeader(leader);
    EXPECT_THAT(FinishUpgrade(), HasSubstr("member 1 supports state machine version 1, not 2"));
  }
  cluster_->node(1).Kill();
  Settle();
  EXPECT_THAT(FinishUpgrade(), HasSubstr("member 1 is not connected"));
  Restart(1, {});
  RestartAll({});
  EXPECT_EQ(Propose(1, "a"), "1") << "the way back is open";
}

TEST_F(MachineVersions, FinishingRaisesEveryGroupOnce) {
  Start({}, 3);
  Restart(3, {.version = 2});
  EXPECT_EQ(Propose(3, "a", 2), "1") << "the first command of a further group raises nothing";
  RestartAll({.version = 2});
  ASSERT_EQ(FinishUpgrade(), "OK");
  ASSERT_EQ(FinishUpgrade(), "OK");
  for (const uint64_t group : {1, 2, 3}) EXPECT_EQ(Propose(1, "migrations", group), "22");
}

TEST_F(MachineVersions, AnOldProgramStopsAtTheEntryThatRaisesTheVersion) {
  Start({});
  RestartAll({.version = 2});
  ASSERT_EQ(FinishUpgrade(), "OK");
  Restart(3, {});
  EXPECT_THAT(Ended(3), HasSubstr(kTooOld));
}

TEST_F(MachineVersions, StoreAndSnapshotCarryTheVersion) {
  compacts_ = true;
  Start({.version = 2});
  Restart(3, {});
  EXPECT_THAT(Ended(3), HasSubstr(kTooOld));
  EXPECT_EQ(Propose(1, "new"), "2");
  Settle();
  RestartWithoutState(3, {.version = 2});
  EXPECT_GT(cluster_->counter().snapshots, 0u);
  EXPECT_EQ(Propose(3, "new"), "22");
  ExpectAllVerified();
}

TEST_F(MachineVersions, ARecoveredClusterKeepsItsVersion) {
  compacts_ = true;
  Start({.version = 2});
  EXPECT_THAT(ForceNewClusterWith({}), HasSubstr(kTooOld));
  ASSERT_EQ(ForceNewClusterWith({.version = 3}), "OK");
  EXPECT_EQ(Propose(1, "new"), "2");
  ASSERT_EQ(FinishUpgrade(), "OK");
  EXPECT_EQ(Read(1, "migrations"), "23");
}

TEST_F(MachineVersions, AForgottenVersionIsRefusedInTheReplayOrRaisesTheAlarm) {
  Start({});
  EXPECT_EQ(Propose(1, "new"), "unknown command");
  const uint64_t index = Status(1).applied.value();
  Propose(1, "a");
  ExpectAllVerified();
  Restart(3, {.version = 2, .declares_version = false});
  EXPECT_THAT(Ended(3), HasSubstr(absl::StrCat("replay refused: the entry at index ", index)));
  RestartWithout("shard-0/outcomes", 3, {.version = 2, .declares_version = false});
  EXPECT_THAT(
      Status(3).divergence.value_or(Divergence()).message,
      HasSubstr(absl::StrCat("diverged at index ", index, R"( (command of 3 bytes: "new"))")));
  EXPECT_THAT(Read(3, "new"), HasSubstr("has diverged"));
}

}  // namespace
}  // namespace lockstep::replica
