// The planner over many rounds. The model checks every step.
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <set>

#include "bench/planner_model.h"

namespace lockstep::planner {
namespace {

using bench::PlannerModel;
constexpr size_t kRoundLimit = 1000;

void ExpectCheapGrowth(PlannerModel& model, size_t added) {
  ASSERT_LT(model.Settle(kRoundLimit), kRoundLimit);
  model.AddNodes(added);
  model.moved_bytes = 0;
  const uint64_t least = model.BytesToEvenOut();
  ASSERT_LT(model.Settle(kRoundLimit), kRoundLimit);
  EXPECT_LE(model.moved_bytes, least * 13 / 10);
  const std::vector<uint64_t> bytes = model.BytesByNode();
  const uint64_t mean = std::reduce(bytes.begin(), bytes.end()) / bytes.size();
  EXPECT_GE(std::ranges::min(bytes), mean * 3 / 4);
  EXPECT_LE(std::ranges::max(bytes), mean * 5 / 4);
}

TEST(PlannerConvergence, FillsOneNewNode) {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    SCOPED_TRACE(seed);
    PlannerModel model(seed, 3, 40);
    ExpectCheapGrowth(model, 1);
  }
}

TEST(PlannerConvergence, DoublesTwiceWithFewReplicaSets) {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    SCOPED_TRACE(seed);
    PlannerModel model(seed, 3, 100, seed % 2 * 3);
    ExpectCheapGrowth(model, 3);
    EXPECT_LE(model.CountReplicaSets(), 3U);
    ExpectCheapGrowth(model, 6);
    EXPECT_LE(model.CountReplicaSets(), 6U);
  }
}

TEST(PlannerConvergence, GrowsFrom100To110Nodes) {
  PlannerModel model(1, 100, 1500, 5);
  ExpectCheapGrowth(model, 10);
}

TEST(PlannerConvergence, GrowsTo1000Nodes) {
  PlannerModel model(1, 900, 5100);
  ExpectCheapGrowth(model, 100);
}

TEST(PlannerConvergence, BalancesWithinAZoneThatIsBelowTheMean) {
  PlannerModel model(1, 3, 100, 3);
  for (int added = 0; added < 3; ++added) {
    model.AddNodes(1);
    model.cluster.nodes.back().zone = model.cluster.nodes[0].zone;
    ASSERT_LT(model.Settle(kRoundLimit), kRoundLimit);
  }
  EXPECT_GT(model.BytesByNode().back(), model.BytesByNode()[1] / 5);
}

TEST(PlannerConvergence, SpreadsOneBusyPartitionOverAllNodes) {
  PlannerModel model(1, 12, 1);
  model.cluster.partitions[0].bytes = 1'000'000;
  model.cluster.partitions[0].load = 1'200'000;
  ASSERT_LT(model.Settle(kRoundLimit), kRoundLimit);
  EXPECT_LE(model.cluster.partitions.size(), 48U);
  std::vector<uint64_t> led(12);
  for (const Partition& partition : model.cluster.partitions)
    led.at(partition.leader.value() - 1) += partition.load;
  EXPECT_LE(std::ranges::max(led), 135'000U);
}

TEST(PlannerConvergence, RepairsAndRestsAfterRandomTrouble) {
  for (uint64_t seed = 0; seed < 60; ++seed) {
    SCOPED_TRACE(seed);
    base::SequentialRandom random(seed);
    PlannerModel model(seed, 3 + random.Below(6), 30, seed % 5);
    model.AddNodes(9);
    model.policy.replication_factor = 3 + random.Below(3);
    for (Partition& partition : model.cluster.partitions) {
      partition.bytes = partition.bytes * 4 >> random.Below(12);
      partition.load <<= random.Below(7);
    }
    const auto later = [&]() -> Node& {
      for (uint64_t rounds = random.Below(8); rounds > 0; --rounds) model.Round();
      return model.cluster.nodes[random.Below(model.cluster.nodes.size())];
    };
    later().is_draining = true;
    later().silent_for = Seconds(1);
    later().free_bytes = 0;
    ASSERT_LT(model.Settle(kRoundLimit), kRoundLimit);
    for (const Partition& partition : model.cluster.partitions) {
      EXPECT_EQ(partition.replicas.size(), model.policy.replication_factor);
      EXPECT_LE(partition.bytes, model.policy.split_bytes);
      std::set<std::string> zones;
      for (const NodeId id : partition.replicas) {
        const Node& node = model.cluster.nodes[id.value() - 1];
        EXPECT_TRUE(!node.is_draining && node.silent_for == Duration(0));
        zones.insert(node.zone);
      }
      EXPECT_GE(zones.size(), std::min<size_t>(seed % 5, 3));
    }
    // Rare noise can still reveal a useful move, but no stream of them.
    for (int round = 0; round < 100; ++round) model.Round();
    model.moved_bytes = 0;
    for (int round = 0; round < 100; ++round) model.Round();
    EXPECT_LE(model.moved_bytes, 2 * model.policy.split_bytes);
  }
}

}  // namespace
}  // namespace lockstep::planner
