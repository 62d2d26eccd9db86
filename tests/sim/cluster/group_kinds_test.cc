// One node hosts groups with different state machines.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster/small_cluster.h"

namespace lockstep::sim::testing {
namespace {

// Answers with the command, and publishes it.
class EchoMachine final : public NullMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber&, std::string_view command,
                                    machine::ApplyContext& context) override {
    context.Publish(std::string(command));
    return absl::StrCat("echo ", std::string(command));
  }
};

constexpr uint64_t kEcho = 9;

replica::GroupOptions EchoGroup() {
  replica::GroupOptions group;
  group.group = GroupId(kEcho);
  group.make_machine = [] { return std::make_unique<EchoMachine>(); };
  return group;
}

TEST(GroupKinds, EachGroupHasItsOwnMachineAndItsOwnListeners) {
  std::map<std::string, std::vector<std::string>> heard;  // by node
  SmallCluster cluster(1, [&heard](replica::NodeOptions& options) {
    options.groups = {EchoGroup()};
    options.groups[0].on_event = [&heard, node = options.peer_advertise[0]](
                                     raft::Index, const std::string& event) {
      heard[node].push_back(event);
    };
  });
  ASSERT_TRUE(cluster.RunUntil(
      Seconds(10), [&] { return cluster.AllHaveLeaders() && cluster.LeaderOf(kEcho) != 0; }));
  std::string echoed;
  std::string applied;
  cluster.Spawn(2, [&](Fiber& fiber) {
    const MonoTime deadline = fiber.now() + Seconds(5);
    echoed = cluster.replica(2, kEcho)->Propose(fiber, "x", deadline).value_or("");
    applied = cluster.replica(2, 1)->Propose(fiber, "x", deadline).value_or("");
  });
  cluster.world().RunFor(Seconds(2));
  EXPECT_EQ(echoed, "echo x");
  EXPECT_EQ(applied, "applied");
  EXPECT_EQ(heard.size(), 3u);
  for (const auto& [node, events] : heard) EXPECT_EQ(events, std::vector<std::string>{"x"}) << node;
  cluster.EndWork();
}

TEST(GroupKinds, AGroupIsNamedOnce) {
  replica::NodeOptions options;
  options.groups = {EchoGroup(), EchoGroup()};
  const auto groups = replica::GroupsOf(options);
  EXPECT_TRUE(absl::IsInvalidArgument(groups.status()));
  EXPECT_NE(groups.status().message().find("group 9"), std::string::npos);
}

TEST(GroupKinds, AnyServiceTakesItsMembersFromTheDataDirectory) {
  bool has_other_options = false;
  SmallCluster cluster(1, [&](replica::NodeOptions& options) {
    if (!has_other_options) return;
    options.members.erase(NodeId(2));
  });
  ASSERT_TRUE(cluster.RunUntil(Seconds(10), [&] { return cluster.AllHaveLeaders(); }));
  cluster.node(1).Kill();
  cluster.node(3).Kill();
  cluster.world().RunFor(Seconds(3));
  has_other_options = true;
  cluster.Boot(1);
  EXPECT_TRUE(cluster.RunUntil(Seconds(10), [&] {
    return cluster.replica(1) != nullptr && cluster.AllHaveLeaders();
  })) << cluster.ended(1);
}

}  // namespace
}  // namespace lockstep::sim::testing
