#include "bench/planner_model.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <set>
#include <string>

#include "framework/base/check.h"

namespace lockstep::bench {

using planner::Partition;
using planner::Step;

PlannerModel::PlannerModel(uint64_t seed, size_t nodes, size_t partitions, size_t zones)
    : random_(seed), zones_(zones) {
  AddNodes(nodes);
  for (size_t at = 0; at < partitions; ++at) {
    Partition partition{.group = GroupId(++groups_),
                        .is_measured = true,
                        .bytes = (64 + random_.Below(192)) << 20,
                        .load = random_.Below(200)};
    for (size_t copy = 0; copy < 3; ++copy)
      partition.replicas.emplace_back((3 * at + copy) % nodes + 1);
    std::ranges::sort(partition.replicas);
    cluster.partitions.push_back(partition);
  }
  Index();
}

void PlannerModel::AddNodes(size_t count) {
  for (; count > 0; --count) {
    const size_t id = cluster.nodes.size() + 1;
    cluster.nodes.push_back({.id = NodeId(id),
                             .zone = zones_ == 0 ? "" : std::to_string(id % zones_),
                             .free_bytes = uint64_t{1} << 40});
  }
}

void PlannerModel::Index() {
  index_.assign(groups_ + 1, SIZE_MAX);
  for (size_t at = 0; at < cluster.partitions.size(); ++at)
    index_[cluster.partitions[at].group.value()] = at;
}

planner::Plan PlannerModel::PlanWithNoise() {
  std::vector<uint64_t> loads;
  loads.reserve(cluster.partitions.size());
  for (Partition& partition : cluster.partitions) {
    loads.push_back(partition.load);
    const uint64_t noise = partition.load / 10;
    partition.peak_load = partition.load + noise;
    partition.load = partition.peak_load - random_.Below(2 * noise + 1);
  }
  planner::Plan plan = MakePlan(cluster, policy);
  for (size_t at = 0; at < loads.size(); ++at) cluster.partitions[at].load = loads[at];
  return plan;
}

bool PlannerModel::HasQuorum(const std::vector<NodeId>& replicas) const {
  const auto is_live = [&](NodeId id) {
    return cluster.nodes[id.value() - 1].silent_for == Duration(0);
  };
  return 2 * std::ranges::count_if(replicas, is_live) > std::ssize(replicas);
}

void PlannerModel::Start(const Step& step, std::map<NodeId, size_t>& incoming) {
  Partition& partition = Find(step.group);
  const bool is_move = step.kind == Step::Kind::kMove;
  // This model runs one step per partition, so a repair waits for the split or merge.
  if (is_move && partition.is_resizing) return;
  const std::vector<NodeId> holders =
      partition.is_moving ? running_.at(step.group).holders : partition.replicas;
  CHECK(!step.reason.empty() && HasQuorum(holders));
  CHECK(!partition.is_resizing && (is_move || !partition.is_moving));
  const std::vector<NodeId>& after = step.replicas.empty() ? holders : step.replicas;
  CHECK(HasQuorum(after) && after.size() >= std::min(holders.size(), policy.replication_factor));
  CHECK(std::ranges::adjacent_find(after, std::greater_equal()) == after.end());
  CHECK(step.leader == NodeId() || std::ranges::binary_search(after, step.leader));
  for (const NodeId id : step.replicas) {
    if (is_move && std::ranges::binary_search(partition.replicas, id)) continue;
    const planner::Node& node = cluster.nodes[id.value() - 1];
    CHECK(node.silent_for == Duration(0) && !node.is_draining && node.free_bytes > partition.bytes);
    ++incoming[id];
    CHECK(incoming[id] <= 2);
    if (is_move) moved_bytes += partition.bytes;
  }
  if (is_move) {
    partition.is_moving = true;
    partition.replicas = step.replicas;
    partition.joining.clear();
    std::ranges::set_difference(step.replicas, holders, std::back_inserter(partition.joining));
  }
  if (is_move || step.kind == Step::Kind::kLead) {
    partition.leader = step.leader;
  } else {
    partition.is_resizing = true;
  }
  if (step.kind == Step::Kind::kMerge) {
    Partition& into = Find(step.into);
    CHECK(!into.is_moving && !into.is_resizing && std::abs(&into - &partition) == 1);
    into.is_resizing = true;
  }
  running_[step.group] = {step, step.kind == Step::Kind::kLead ? 0 : random_.Below(4), holders};
}

void PlannerModel::Resize(const Step& step) {
  const auto at = cluster.partitions.begin() + static_cast<ptrdiff_t>(index_[step.group.value()]);
  Partition& kept = step.kind == Step::Kind::kMerge ? Find(step.into) : *at;
  kept.is_resizing = false;
  kept.resized_ago = Duration(0);
  if (step.kind == Step::Kind::kMerge) {
    kept.bytes += at->bytes;
    kept.load += at->load;
    cluster.partitions.erase(at);
  } else {
    const Partition half{.group = GroupId(++groups_),
                         .replicas = step.replicas,
                         .leader = step.leader,
                         .is_measured = true,
                         .bytes = kept.bytes / 2,
                         .load = kept.load / 2};
    kept.bytes -= half.bytes;
    kept.load -= half.load;
    cluster.partitions.insert(at + 1, half);
  }
  Index();
}

// Returns whether the step has ended.
bool PlannerModel::Advance(Running& running) {
  if (running.rounds_left > 0) {
    --running.rounds_left;
    return false;
  }
  if (running.step.kind == Step::Kind::kMove) {
    Partition& partition = Find(running.step.group);
    for (const NodeId id : partition.joining) {
      const planner::Node& node = cluster.nodes[id.value() - 1];
      if (node.silent_for > Duration(0) || node.free_bytes == 0) return false;
    }
    partition.is_moving = false;
    partition.joining.clear();
    partition.moved_ago = Duration(0);
  } else if (running.step.kind != Step::Kind::kLead) {
    Resize(running.step);
  }
  return true;
}

void PlannerModel::Round() {
  for (auto at = running_.begin(); at != running_.end();) {
    at = Advance(at->second) ? running_.erase(at) : std::next(at);
  }
  for (planner::Node& node : cluster.nodes) {
    if (node.silent_for > Duration(0)) node.silent_for += Seconds(1);
  }
  std::map<NodeId, size_t> incoming;
  for (Partition& partition : cluster.partitions) {
    partition.moved_ago += Seconds(1);
    partition.resized_ago += Seconds(1);
    for (const NodeId id : partition.joining) ++incoming[id];
  }
  std::set<GroupId> named;
  for (const Step& step : PlanWithNoise().steps) {
    CHECK(named.insert(step.group).second);
    CHECK(step.kind != Step::Kind::kMerge || named.insert(step.into).second);
    Start(step, incoming);
  }
}

size_t PlannerModel::Settle(size_t rounds_max) {
  const auto quiet = static_cast<size_t>(policy.cooldown / Seconds(1)) + 2;
  size_t last_active = 0;
  for (size_t round = 1; round <= last_active + quiet && last_active < rounds_max; ++round) {
    Round();
    if (!running_.empty()) last_active = round;
  }
  return last_active;
}

std::vector<uint64_t> PlannerModel::BytesByNode() const {
  std::vector<uint64_t> bytes(cluster.nodes.size());
  for (const Partition& partition : cluster.partitions) {
    for (const NodeId id : partition.replicas) bytes[id.value() - 1] += partition.bytes;
  }
  return bytes;
}

uint64_t PlannerModel::BytesToEvenOut() const {
  const std::vector<uint64_t> bytes = BytesByNode();
  const uint64_t mean = std::reduce(bytes.begin(), bytes.end()) / bytes.size();
  uint64_t missing = 0;
  for (const uint64_t held : bytes) missing += mean - std::min(mean, held);
  return missing;
}

size_t PlannerModel::CountReplicaSets() const {
  std::set<std::vector<NodeId>> sets;
  for (const Partition& partition : cluster.partitions) sets.insert(partition.replicas);
  return sets.size();
}

}  // namespace lockstep::bench
