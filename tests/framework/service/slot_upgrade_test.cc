#include <gmock/gmock.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "framework/calls/slot_group.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/replica/group_build.h"
#include "lockstep/module.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

using testing::HasSubstr;

constexpr uint32_t kOfficeSlots = 2;
constexpr uint32_t kOldProtocol = 8;

std::string WholeKey(const std::string& key) { return key; }
constexpr Command<std::string, Empty> kMarkSlot{"mark", WholeKey};
constexpr Query<std::string, uint32_t> kSlotVersion{"slot-version", WholeKey};
constexpr Query<Empty, uint32_t> kMainVersion{"main-version"};
constexpr Table<Empty, Empty> kMarkRow{"mark"};

using InsideCall = std::function<absl::Status(Fiber&, replica::GroupClient& main)>;

// What a test tells the members' programs.
struct OfficeScript final {
  std::set<std::string> old_members{"n0:1", "n1:1", "n2:1"};  // speak kOldProtocol
  // The migration of the marked slot passes so many times, as if a bad row were written then.
  int passes_left = 1000;
  std::string odd_member;  // runs build 2, and the others build 1
  std::vector<std::string> accepted;
  NodeId caller;  // makes the call once
  InsideCall call;
  std::optional<absl::Status> outcome;
};

class Office final : public Adder {
 public:
  Office(uint32_t version, OfficeScript& script, uint32_t slots = kOfficeSlots)
      : Adder(version), script_(script) {
    Handle(kMainVersion, [](View& view, Empty) { return view.version(); });
    if (slots == 0) return;
    Declare(Slots{slots});
    Handle(kMarkSlot, [](Transaction& tx, const std::string&) {
      kMarkRow.Put(tx, {}, {});
      return Empty();
    });
    Handle(kSlotVersion, [](View& view, const std::string&) { return view.version(); });
  }

  void Migrate(Transaction& tx, uint32_t /*version*/) const override {
    if (kMarkRow.Get(tx, {}) && --script_.passes_left < 0) throw std::runtime_error("a bad row");
  }

  void Configure(replica::NodeOptions& options) const override {
    Service::Configure(options);
    if (script_.old_members.contains(options.client_listen.front()))
      options.protocol_version_max = kOldProtocol;
    options.replay.build = options.client_listen.front() == script_.odd_member ? 2 : 1;
    options.replay.accepted = script_.accepted;
    AddTask(options, [this](Fiber& fiber, const Group& main, runtime::Environment& own) {
      for (;; fiber.SleepFor(Milliseconds(10))) {
        if (script_.caller != own.node) continue;
        script_.caller = NodeId(0);
        script_.outcome = script_.call(fiber, main.client());
      }
    });
  }

 private:
  OfficeScript& script_;
};

class SlotUpgrade : public TestCluster {
 protected:
  // Runs the steps in a cluster of release 0.5.0 that has got the next program.
  void PlayDeployed(const std::set<std::string>& old_members, const std::function<void()>& steps) {
    served = &previous;
    Play([&] {
      ASSERT_EQ(Call(kMarkSlot("0")).status(), absl::OkStatus());
      Deploy(next, old_members);
      steps();
    });
  }

  void Deploy(const Office& program, const std::set<std::string>& old_members) {
    served = &program;
    script.old_members = old_members;
    for (size_t i = 0; i < kNodes; ++i) {
      hosts[i].Kill();
      self->SleepFor(Seconds(1));
      Boot(i);
      self->SleepFor(Seconds(5));
    }
  }

  // As `lockstep upgrade finish` of release 0.5.0. Returns the error.
  std::string AskAsOldCommand() { return Grpc(Leader(), "/lockstep.Group/Agree", "8").message; }

  absl::Status InLeader(InsideCall call) {
    script.call = std::move(call);
    script.outcome.reset();
    script.caller = NodeId(Leader() + 1);
    while (!script.outcome) self->SleepFor(Milliseconds(10));
    return script.outcome.value_or(absl::OkStatus());
  }

  absl::Status AgreeOn() {
    return InLeader([](Fiber& fiber, replica::GroupClient& main) {
      return main.AgreeOn(fiber, kOldProtocol, fiber.now() + Seconds(10));
    });
  }

  std::set<uint32_t> Versions() {
    std::set<uint32_t> versions{Call(kMainVersion()).value_or(0)};
    for (int key = 0; key < 16; ++key)
      versions.insert(Call(kSlotVersion(absl::StrCat(key))).value_or(0));
    return versions;
  }

  uint32_t Protocol() {
    Leader();
    return newest.agreed_version;
  }

  OfficeScript script;
  const Office previous{1, script};
  const Office next{2, script};
};

TEST_F(SlotUpgrade, TheOldCommandLeavesNoSlotBehindForARowThatFollowsTheRehearsal) {
  PlayDeployed({}, [&] {
    script.passes_left = 1;
    EXPECT_THAT(AskAsOldCommand(), HasSubstr("a bad row"));
    EXPECT_EQ(Versions(), std::set<uint32_t>{1});
    EXPECT_EQ(Protocol(), kOldProtocol);
    script.passes_left = 1000;
    EXPECT_EQ(AskAsOldCommand(), "");
    EXPECT_EQ(Versions(), std::set<uint32_t>{2});
    EXPECT_EQ(Protocol(), 9U);
  });
}

TEST_F(SlotUpgrade, TheOldCommandKeepsTheProtocolIfTheServiceHasNoNewVersion) {
  served = &next;
  Play([&] {
    ASSERT_EQ(Call(kMarkSlot("0")).status(), absl::OkStatus());
    Deploy(next, {});
    EXPECT_EQ(AskAsOldCommand(), "");
    EXPECT_EQ(AgreeOn(), absl::OkStatus());
    EXPECT_EQ(Protocol(), kOldProtocol);
  });
}

TEST_F(SlotUpgrade, AMemberOfTheOldReleaseIsNamed) {
  PlayDeployed({"n1:1"}, [&] {
    EXPECT_THAT(AskAsOldCommand(), HasSubstr("member 2 speaks protocol version 8"));
    EXPECT_THAT(AgreeOn().ToString(), HasSubstr("without --max-protocol-version"));
    EXPECT_EQ(Versions(), std::set<uint32_t>{1});
  });
}

TEST_F(SlotUpgrade, AMemberWithACappedProtocolFollowsALeaderWithout) {
  served = &previous;
  Play([&] {
    ASSERT_EQ(Call(kMarkSlot("0")).status(), absl::OkStatus());
    Deploy(previous, {"n1:1"});
    while (Leader() == 1) Deploy(previous, {"n1:1"});
    Client capped(*environment, {.endpoints = {"n1:1"}, .discovers_members = false});
    EXPECT_EQ(capped.Call(*self, kIncrement(1)).status(), absl::OkStatus());
  });
}

TEST_F(SlotUpgrade, AgreeOnRaisesAllSlotsOrNone) {
  PlayDeployed({}, [&] {
    script.passes_left = 0;
    EXPECT_THAT(AgreeOn().ToString(), HasSubstr("a bad row"));
    EXPECT_EQ(Versions(), std::set<uint32_t>{1});
    script.passes_left = 1000;
    EXPECT_EQ(AgreeOn(), absl::OkStatus());
    EXPECT_EQ(Versions(), std::set<uint32_t>{2});
  });
}

TEST_F(SlotUpgrade, AReplicaDoesNotRaiseItsGroupAlone) {
  PlayDeployed({}, [&] {
    for (const GroupId group : {GroupId(1), GroupOfSlot(1)}) {
      const absl::Status raised = InLeader([group](Fiber& fiber, replica::GroupClient& main) {
        const MonoTime deadline = fiber.now() + Seconds(10);
        return main.Of(group).Ask(fiber, deadline, [deadline](Fiber& own, replica::Replica& one) {
          return one.FinishUpgrade(own, deadline);
        });
      });
      EXPECT_THAT(raised.ToString(), HasSubstr("could leave a slot behind"));
    }
    EXPECT_EQ(Versions(), std::set<uint32_t>{1});
  });
}

TEST_F(SlotUpgrade, ARefusalIsNotFinalWhileAMemberIsSilent) {
  PlayDeployed({}, [&] {
    hosts[(Leader() + 1) % kNodes].Kill();
    self->SleepFor(Seconds(5));
    EXPECT_THAT(AskAsOldCommand(), testing::EndsWith(kUpgradeMayGoOn));
  });
}

TEST_F(SlotUpgrade, WithoutSlotsAndCapsTheOldCommandTakesThePause) {
  const Office first{1, script, 0};
  const Office second{2, script, 0};
  served = &first;
  Play([&] {
    ASSERT_EQ(Call(kIncrement(1)).status(), absl::OkStatus());
    Deploy(second, {});
    EXPECT_EQ(AskAsOldCommand(), "");
    EXPECT_EQ(Call(kMainVersion()).value_or(0), 2U);
    EXPECT_EQ(Protocol(), 9U);
  });
}

TEST_F(SlotUpgrade, WithoutSlotsEveryCallComparesTheBuilds) {
  const Office first{1, script, 0};
  const Office second{2, script, 0};
  served = &first;
  Play([&] {
    ASSERT_EQ(Call(kIncrement(1)).status(), absl::OkStatus());
    script.odd_member = "n1:1";
    for (const std::set<std::string>& old_members : {script.old_members, {}}) {
      Deploy(second, old_members);
      const absl::Status of_replica = InLeader([](Fiber& fiber, replica::GroupClient& main) {
        const MonoTime deadline = fiber.now() + Seconds(10);
        return main.Ask(fiber, deadline, [deadline](Fiber& own, replica::Replica& one) {
          return one.FinishUpgrade(own, deadline);
        });
      });
      EXPECT_THAT(of_replica.ToString(), HasSubstr("run different builds"));
      EXPECT_THAT(AgreeOn().ToString(), HasSubstr("run different builds"));
      EXPECT_THAT(AskAsOldCommand(), HasSubstr("run different builds"));
      EXPECT_EQ(Call(kMainVersion()).value_or(0), 1U);
    }
    script.accepted = {replica::BuildToken(1), replica::BuildToken(2)};
    Deploy(second, {"n2:1"});
    EXPECT_EQ(AskAsOldCommand(), "");
    EXPECT_EQ(Call(kMainVersion()).value_or(0), 2U);
    EXPECT_EQ(Protocol(), kOldProtocol);
  });
}

}  // namespace
}  // namespace lockstep::service
