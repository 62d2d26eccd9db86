// Exceptions in a state machine. Crashes need processes: tests/e2e/faulty_machine.py.
#include "absl/cleanup/cleanup.h"
#include "framework/node/holds/entry_resolution.h"
#include "framework/replica/entry_decision.h"
#include "tests/framework/machine/machine_cluster.h"

namespace lockstep::replica {
namespace {

using testing::HasSubstr;

Program Throwing(const std::vector<std::string>& skipped = {}) {
  return {.custom = [](machine::ApplyContext& context) -> std::string {
            context.store().Put(machine::Column::kPrimary, "a", "half done");
            throw std::runtime_error("bad job");
          },
          .configure = [skipped](NodeOptions& node) { node.skip_entries = skipped; }};
}

class ApplyFailures : public MachineCluster {
 protected:
  std::string TokenOf(uint64_t id) { return Ended(id).substr(Ended(id).rfind(' ') + 1); }
  // A member that learns of the commit only now crashes, too.
  void RestartUntilHeld(const Program& program) {
    for (int round = 0; round < 3; ++round) {
      for (const uint64_t id : {1, 2, 3}) {
        if (cluster_->replica(id) == nullptr) Restart(id, program);
      }
    }
  }
  std::string Resolve(uint64_t id, const std::string& request) {
    return Call(id, [&](Fiber& fiber, GroupClient& client) {
      return ResolveEntry(fiber, client, cluster_->shard(id)->environment(), request,
                          Deadline(fiber));
    });
  }
  // Commits the change's configuration after a crashing entry. Returns that entry once all members
  // are held and know of the commit.
  std::string CrashDuring(const MemberStep& change) {
    Call(1, [&](Fiber& fiber, GroupClient&) {
      Replica& leader = *cluster_->replica(1);
      CHECK(*leader.ChangeMembers(fiber, {{change}}, Deadline(fiber)) == MemberRefusal::kNone);
      // The leader appends the configuration at its next tick, and must not crash before.
      for (const uint64_t id : {2, 3}) cluster_->node(id).Kill();
      return leader.Propose(fiber, "custom", fiber.now() + Milliseconds(100));
    });
    const raft::Raft& log = cluster_->replica(1)->raft();
    CHECK(log.EntryAt(log.last_index()).kind == raft::EntryKind::kConfiguration);
    std::string token = EntryToken::Of(GroupId(1), log.EntryAt(log.last_index() - 1)).ToString();
    RestartUntilHeld(Throwing());
    RestartAll(Throwing());
    return token;
  }
};

TEST_F(ApplyFailures, TheMessageNamesTheEntryAndSkippingItKeepsAllElse) {
  Start(Throwing());
  EXPECT_EQ(Propose(1, "a"), "1");
  const uint64_t index = Status(1).applied.value() + 1;
  Propose(1, "custom");
  EXPECT_THAT(Ended(1),
              HasSubstr(absl::StrCat(
                  "Apply threw at index ", index,
                  R"( of group 1 (command of 6 bytes: "custom"): std::runtime_error: bad job; )")));
  RestartAll(Throwing({TokenOf(1)}));
  EXPECT_EQ(Propose(2, "a"), "11");
  ExpectAllVerified();
}

TEST_F(ApplyFailures, ARetryOfASkippedCommandIsRefused) {
  Start(Throwing());
  ProposeOnce(1, "custom");
  RestartAll(Throwing({TokenOf(1)}));
  EXPECT_EQ(ProposeOnce(2, "custom"),
            "FAILED_PRECONDITION: the command was not applied: --skip-entry names it");
  ExpectAllVerified();
}

TEST_F(ApplyFailures, ARecoverySkipsTheEntryToo) {
  compacts_ = true;
  Start(Throwing());
  EXPECT_EQ(Propose(1, "a"), "1");
  Propose(1, "custom");
  const std::string token = TokenOf(1);
  EXPECT_THAT(ForceNewClusterWith(Throwing()), HasSubstr("--skip-entry " + token));
  ASSERT_EQ(ForceNewClusterWith(Throwing({token})), "OK");
  EXPECT_EQ(Propose(1, "a"), "11");
}

TEST_F(ApplyFailures, AWrongTokenSkipsNothingAndALoneSkipRaisesTheAlarm) {
  Start({.custom = [](auto&) { return "done"; }});
  Restart(3, Throwing());
  EXPECT_EQ(Propose(1, "custom"), "done");
  Settle();
  const std::string token = TokenOf(3);
  Restart(3, Throwing({"17"}));
  EXPECT_THAT(Ended(3), HasSubstr("--skip-entry '17' is not GROUP:INDEX:CHECKSUM"));
  Program rebuilt = Throwing({token.substr(0, token.size() - 8) + "00000000"});
  rebuilt.configure = [other = rebuilt.configure](NodeOptions& node) {
    other(node);
    node.replay.build = 7;
  };
  Restart(3, rebuilt);
  EXPECT_EQ(TokenOf(3), token);
  Restart(3, Throwing({token}));
  EXPECT_THAT(Read(3, "a"), HasSubstr("has diverged"));
}

TEST_F(ApplyFailures, AHeldGroupTakesASkipThatOutlastsAReplayAndARecovery) {
  compacts_ = true;
  Start(Throwing());
  ASSERT_EQ(FinishUpgrade(), "OK");
  EXPECT_EQ(Propose(1, "a"), "1");
  ProposeOnce(1, "custom");
  const std::string token = TokenOf(1);
  RestartUntilHeld(Throwing());
  EXPECT_THAT(Propose(2, "a"), HasSubstr("UNAVAILABLE: group 1 is held at index"));
  EXPECT_THAT(Read(3, "a"), HasSubstr(token));
  EXPECT_THAT(Resolve(2, "skip " + token + " all"), HasSubstr("leave out --all"));
  EXPECT_THAT(Resolve(2, "skip " + token), HasSubstr("skipped the entry"));
  EXPECT_THAT(Resolve(3, "skip " + token), HasSubstr("is skipped already"));
  const std::string refusal = "INTERNAL: the command failed: it was not run";
  EXPECT_THAT(ProposeOnce(2, "custom"), testing::AllOf(HasSubstr(refusal), HasSubstr(token)));
  EXPECT_EQ(Propose(2, "a"), "11");
  RestartAll(Throwing());
  ExpectAllVerified();
  ASSERT_EQ(ForceNewClusterWith(Throwing()), "OK");
  EXPECT_THAT(Propose(1, "custom"), HasSubstr(refusal));
  EXPECT_EQ(Propose(1, "a"), "111");
  EXPECT_EQ(alarms_, 0);
}

TEST_F(ApplyFailures, ALogThatIsReplayedFromItsStartHasTheSkip) {
  Start(Throwing());
  ASSERT_EQ(FinishUpgrade(), "OK");
  Propose(1, "custom");
  const std::string token = TokenOf(1);
  RestartUntilHeld(Throwing());
  EXPECT_THAT(Resolve(1, "skip " + token), HasSubstr("skipped the entry"));
  Program corrected{.custom = [](auto&) { return "done"; }};
  corrected.configure = [](NodeOptions& node) { node.replay.build = 7; };
  RestartAll(corrected);
  EXPECT_THAT(Propose(2, "custom"), HasSubstr("lockstep entry retry " + token));
  EXPECT_THAT(Resolve(2, "retry " + token), HasSubstr("stays skipped"));
  EXPECT_EQ(Propose(2, "custom"), "done");
  ExpectAllVerified();
}

TEST_F(ApplyFailures, AHeldGroupTakesASkipWhileAVoterIsDemoted) {
  Start(Throwing());
  ASSERT_EQ(FinishUpgrade(), "OK");
  Member demoted;
  demoted.id = NodeId(3);
  const std::string token = CrashDuring({MemberStep::Kind::kDemote, demoted});
  ASSERT_THAT(Resolve(2, "skip " + token), HasSubstr("skipped the entry"));
  EXPECT_EQ(Propose(2, "a"), "1");
  EXPECT_THAT(Status(2).configuration.learners, testing::ElementsAre(NodeId(3)));
  ExpectAllVerified();
}

TEST_F(ApplyFailures, ASkipDoesNotWaitForAMemberThatIsAddedAfterTheEntry) {
  NodeOptions options;
  Start({.custom = Throwing().custom, .configure = [&](NodeOptions& node) { options = node; }});
  ASSERT_EQ(FinishUpgrade(), "OK");
  const Member learner{NodeId(4), "", {"n4:2380"}, {}, /*is_learner=*/true, {}};
  const std::string token = CrashDuring({MemberStep::Kind::kAdd, learner});
  options.peer_listen = options.peer_advertise = {"n4:2380"};
  options.upkeep = nullptr;
  NodeShared shared(1);
  sim::SimNode added(cluster_->world(), cluster_->network(), {NodeId(4), "n4", 1});
  const absl::Cleanup stop = [&] { added.Kill(); };
  added.Boot([&](Fiber& fiber, runtime::Environment& environment) {
    fiber::Event never;
    CHECK_OK(RunNode(fiber, environment, options, shared, never));
  });
  Settle();
  ASSERT_THAT(Resolve(2, "skip " + token), HasSubstr("skipped the entry"));
  EXPECT_EQ(Propose(2, "a"), "1");
  ExpectAllVerified();
  EXPECT_EQ(shared.directory.slot(ShardId(0)).shard->group(GroupId(1))->status().applied,
            Status(2).applied);
}

TEST_F(ApplyFailures, AnOlderProtocolRefusesTheOnlineSkip) {
  Program older = Throwing();
  older.configure = [](NodeOptions& node) { node.protocol_version_max = 8; };
  Start(older);
  ASSERT_THAT(Call(1,
                   [](Fiber& fiber, GroupClient& client) {
                     return client.AgreeOn(fiber, 8, Deadline(fiber)).ToString();
                   }),
              "OK");
  Propose(1, "custom");
  const std::string token = TokenOf(1);
  RestartUntilHeld(Throwing());
  EXPECT_THAT(Resolve(1, "skip " + token + " force"), HasSubstr("--skip-entry " + token));
  RestartAll(Throwing({token}));
  EXPECT_EQ(Propose(2, "a"), "1");
}

TEST_F(ApplyFailures, AMemberThatCrashesAloneTakesASnapshot) {
  Start({.custom = [](auto&) { return "done"; }});
  Restart(3, Throwing());
  EXPECT_EQ(Propose(1, "custom"), "done");
  Settle();
  const std::string token = TokenOf(3);
  Restart(3, Throwing());
  EXPECT_THAT(Resolve(1, "skip " + token), HasSubstr("NOT_FOUND"));
  EXPECT_EQ(Propose(3, "a"), "1");
  ExpectAllVerified();
}

TEST_F(ApplyFailures, AnExceptionOfAnyTypeIsNamed) {
  Start({.custom = [](auto&) -> std::string { throw 7; }});
  Propose(1, "custom");
  EXPECT_THAT(Ended(1), HasSubstr("\"custom\"): int; "));
}

TEST_F(ApplyFailures, AnExceptionInQueryFailsOnlyTheCall) {
  Start({});
  EXPECT_EQ(Read(2, "throw"), "INTERNAL: Query threw std::out_of_range: no such job");
  EXPECT_EQ(Propose(2, "a"), "1");
}

}  // namespace
}  // namespace lockstep::replica
