// The versions that a cluster has at its first answer.
#include "lockstep/module.h"
#include "tests/framework/machine/machine_cluster.h"

namespace lockstep::replica {
namespace {

class FirstAnswers : public testing::Test {
 protected:
  // Protocol and state machine.
  using Versions = std::pair<uint32_t, uint32_t>;
  static constexpr Versions kNewest{wire::kProtocolVersion, 3};

  FirstAnswers() { StopAll(); }

  void StopAll() {
    for (const uint64_t id : {1, 2, 3}) {
      if (cluster_.node(id).running()) cluster_.node(id).Kill();
    }
    cluster_.world().RunFor(Seconds(1));
  }
  void Start(uint64_t id, Versions program = kNewest) {
    program_ = program;
    seen_.erase(id);
    cluster_.Boot(id);
  }
  // At the node's first linearizable read.
  Versions SeenBy(uint64_t id) {
    EXPECT_TRUE(cluster_.RunUntil(Seconds(30), [&] { return seen_.contains(id); }));
    return seen_[id];
  }
  Versions Agreed(uint64_t id, uint64_t group = 1) {
    const Replica* const replica = cluster_.replica(id, group);
    if (replica == nullptr) return {};
    return {replica->agreed_version(), replica->status().machine_version};
  }

  void Configure(NodeOptions& options) {
    options.may_be_new_cluster = true;
    options.protocol_version_max = program_.first;
    const auto make = [program = Program{.version = program_.second}] {
      return std::make_unique<ProgramMachine>(program);
    };
    AddModule(options,
              {.start = [](const ModuleHost&) {}, .make_machine = make, .predates_versions = true});
    GroupOptions& other = options.groups.emplace_back();
    other.group = GroupId(3);
    other.make_machine = make;
    options.is_new_cluster = is_first_start_;
    AddTask(options, [this](Fiber& fiber, const Group& group, runtime::Environment& own) {
      ASSERT_TRUE(group.CatchUp(fiber, fiber.now() + Seconds(60)).ok());
      const Versions seen = Agreed(own.node.value());
      ASSERT_TRUE(group.Of(GroupId(2)).Propose(fiber, "key", fiber.now() + Seconds(60)).ok());
      seen_[own.node.value()] = seen;
    });
  }

  bool is_first_start_ = false;
  Versions program_ = kNewest;
  std::map<uint64_t, Versions> seen_;
  sim::testing::SmallCluster cluster_{2, [this](NodeOptions& options) { Configure(options); }};
};

TEST_F(FirstAnswers, TwoOfThreeFoundersHaveTheNewestVersions) {
  for (const uint64_t id : {1, 2}) Start(id);
  for (const uint64_t id : {1, 2}) {
    EXPECT_EQ(SeenBy(id), kNewest);
    EXPECT_EQ(Agreed(id, 2), kNewest);
  }
  Start(3);
  EXPECT_EQ(SeenBy(3), kNewest);
}

TEST_F(FirstAnswers, AGroupOfAnotherServiceNeedsOnlyAQuorum) {
  is_first_start_ = true;
  for (const uint64_t id : {1, 2}) Start(id);
  EXPECT_TRUE(cluster_.RunUntil(Seconds(30), [&] { return Agreed(1, 3) == kNewest; }));
}

TEST_F(FirstAnswers, AnInterruptedFoundingIsFinished) {
  for (const uint64_t id : {1, 2}) Start(id);
  const auto end = cluster_.world().now() + Seconds(30);
  while (Agreed(1).first < wire::kProtocolVersion && cluster_.world().now() < end)
    cluster_.world().RunFor(Microseconds(20));
  ASSERT_EQ(Agreed(1), Versions(wire::kProtocolVersion, 1));
  StopAll();
  for (const uint64_t id : {2, 3}) Start(id);
  EXPECT_EQ(SeenBy(3), kNewest);
}

TEST_F(FirstAnswers, AnOlderFounderSetsTheVersions) {
  const Versions older{7, 2};
  for (const uint64_t id : {1, 2}) Start(id);
  Start(3, older);
  for (const uint64_t id : {1, 2, 3}) EXPECT_EQ(SeenBy(id), older);
}

// These nodes lose their state at a restart, so they look new until they have replayed their logs.
TEST_F(FirstAnswers, AnUpgradedClusterWaitsForItsOperator) {
  const Versions oldest{wire::kProtocolVersionMin, 1};
  for (const uint64_t id : {1, 2}) Start(id, oldest);
  ASSERT_EQ(SeenBy(1), oldest);
  StopAll();
  for (const uint64_t id : {1, 2, 3}) Start(id);
  EXPECT_EQ(SeenBy(3), oldest);
  cluster_.world().RunFor(Seconds(10));
  for (const uint64_t group : {1, 2}) EXPECT_EQ(Agreed(1, group), oldest);
}

}  // namespace
}  // namespace lockstep::replica
