#include "workloads/cluster/conformance/models/plan_judge.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace lockstep::mixed {
namespace {

constexpr size_t kListedProblemsMax = 20;

std::vector<NodeId> Minus(std::vector<NodeId> nodes, const std::vector<NodeId>& others) {
  for (const NodeId other : others) std::erase(nodes, other);
  return nodes;
}

uint64_t LeadersLoad(const planner::Partition& partition) { return partition.load + 10; }

}  // namespace

PlanJudge::PlanJudge(Script& script, const planner::Cluster& cluster, const planner::Policy& policy,
                     const planner::Plan& plan)
    : script_(script), cluster_(cluster), policy_(policy), plan_(plan) {
  for (const planner::Node& node : cluster.nodes) {
    Facts& facts = facts_[members_.emplace_back(node.id)];
    facts.zone = node.zone;
    facts.is_member = true;
    facts.is_live = node.silent_for == Duration(0);
    facts.stays = !node.is_draining &&
                  (policy.dead_after == Duration(0) || node.silent_for < policy.dead_after);
    facts.is_target = facts.is_live && facts.stays;
    facts.is_full = facts.is_live && node.free_bytes == 0;
    facts.free_bytes = node.free_bytes;
  }
  for (const Partition& partition : cluster.partitions) {
    resizing_ += partition.is_resizing ? 1 : 0;
    for (const NodeId node : partition.joining) facts_[node].incoming.push_back(BytesOf(partition));
    for (const NodeId node : partition.replicas) {
      facts_[node].size += SizeOf(partition);
      facts_[node].load += partition.load;
      if (node == partition.leader) facts_[node].led += LeadersLoad(partition);
    }
  }
  const size_t staying = Count(members_, &Facts::stays);
  wanted_ = std::min(factor_, staying);
  if (factor_ > 0 && staying > 0) spread_ = staying;
  leads_at_oracle_ = policy.has_oracle && (factor_ == 0 || factor_ >= staying);
}

size_t PlanJudge::Count(const Nodes& nodes, bool Facts::*fact) const {
  return static_cast<size_t>(
      std::ranges::count_if(nodes, [&](NodeId node) { return facts_.at(node).*fact; }));
}

size_t PlanJudge::InZoneOf(NodeId node, const Nodes& nodes) const {
  const std::string& zone = facts_.at(node).zone;
  return static_cast<size_t>(std::ranges::count_if(nodes, [&](NodeId other) {
    return other != node && !zone.empty() && facts_.at(other).zone == zone;
  }));
}

size_t PlanJudge::Crowding(const Nodes& nodes) const {
  size_t pairs = 0;
  for (const NodeId node : nodes) pairs += InZoneOf(node, nodes);
  return pairs;
}

PlanJudge::Nodes PlanJudge::TargetsWithRoom(uint64_t bytes, const Nodes& except) const {
  Nodes nodes = Minus(members_, except);
  std::erase_if(nodes, [&](NodeId node) {
    return !facts_.at(node).is_target || facts_.at(node).free_bytes <= 2 * bytes;
  });
  return nodes;
}

uint64_t PlanJudge::BytesOf(const Partition& partition) const {
  if (partition.is_measured) return partition.bytes;
  uint64_t sum = 0;
  uint64_t count = 0;
  for (const Partition& other : cluster_.partitions) {
    sum += other.is_measured ? other.bytes : 0;
    count += other.is_measured ? 1 : 0;
  }
  return count == 0 ? 0 : sum / count;
}

uint64_t PlanJudge::SizeOf(const Partition& partition) const {
  return std::max(partition.bytes,
                  policy_.split_bytes == 0 ? uint64_t{1} << 20 : policy_.split_bytes / 16 + 1);
}

bool PlanJudge::HasQuorum(const Partition& partition) const {
  return (partition.is_moving && partition.is_measured) ||
         Count(Minus(partition.replicas, partition.joining), &Facts::is_live) >
             partition.replicas.size() / 2;
}

bool PlanJudge::IsLarge(const Partition& partition) const {
  return policy_.split_bytes > 0 && partition.bytes > policy_.split_bytes;
}

bool PlanJudge::IsHot(const Partition& partition) const {
  return policy_.split_load > 0 && partition.load > policy_.split_load;
}

bool PlanJudge::IsAtLimit() const {
  return policy_.partitions_max > 0 &&
         cluster_.partitions.size() + resizing_ >= policy_.partitions_max;
}

bool PlanJudge::MayMerge(const Partition& left, const Partition& right) const {
  uint64_t load = 0;
  for (const Partition* side : {&left, &right}) {
    if (!side->is_measured || !HasQuorum(*side) || side->resized_ago < policy_.cooldown)
      return false;
    load += std::max(side->load, side->peak_load);
  }
  const uint64_t share = std::min(left.bytes, right.bytes) == 0 ? 2 : 4;
  return !right.is_pinned && share * (left.bytes + right.bytes) < policy_.split_bytes &&
         (policy_.split_load == 0 || 4 * load < policy_.split_load);
}

void PlanJudge::ExpectProblem(const std::string& words, bool is_expected) {
  const bool is_listed = std::ranges::any_of(
      plan_.problems, [&](const std::string& one) { return absl::StrContains(one, words); });
  if (is_listed == is_expected || (is_expected && plan_.problems.size() > kListedProblemsMax))
    return;
  script_.Require(false, absl::StrCat(is_expected ? "a step or the problem '" : "no problem '",
                                      words, "', but got: ", absl::StrJoin(plan_.problems, "; ")));
}

// ---- Steps

void PlanJudge::CheckSteps() {
  using Kind = planner::Step::Kind;
  std::map<NodeId, size_t> transfers;
  for (const planner::Step& step : plan_.steps) {
    script_.NoteRequest("the step for " + policy_.naming.Of(step.group), step.reason);
    script_.Require(!step.reason.empty(), "a step has a reason");
    script_.Require(
        std::ranges::adjacent_find(step.replicas, std::greater_equal()) == step.replicas.end(),
        "sorted, distinct replicas");
    const Partition& partition = Take(step.group, step.kind == Kind::kMove);
    if (step.kind == Kind::kMove) {
      CheckMove(step, partition);
    } else if (step.kind == Kind::kLead) {
      CheckLeader(step.leader, partition.replicas);
      script_.Require(step.leader != partition.leader && ++transfers[step.leader] <= 8,
                      "few leadership transfers at once");
    } else {
      step.kind == Kind::kMerge ? CheckMerge(partition, Take(step.into, false))
                                : CheckSplit(step, partition);
      script_.Require(resizing_ <= 2 + spread_ / 2, "few splits and merges at once");
    }
  }
  ExpectProblem("the replication factor is", factor_ > wanted_);
  ExpectProblem("cannot drain",
                factor_ == 0 && std::ranges::any_of(cluster_.nodes, &planner::Node::is_draining));
  ExpectProblem("has no live quorum",
                policy_.reports_lost_quorums &&
                    !std::ranges::all_of(cluster_.partitions,
                                         [&](const Partition& one) { return HasQuorum(one); }));
  const std::set<std::string> distinct(plan_.problems.begin(), plan_.problems.end());
  script_.Require(
      distinct.size() == plan_.problems.size() && distinct.size() <= kListedProblemsMax + 1,
      "a short list of distinct problems");
}

const planner::Partition& PlanJudge::Take(GroupId group, bool may_be_busy) {
  const auto found = std::ranges::find(cluster_.partitions, group, &Partition::group);
  script_.Require(found != cluster_.partitions.end() && named_.insert(group).second,
                  "one step for a partition");
  script_.Require(HasQuorum(*found), "no step without a quorum");
  script_.Require(may_be_busy || (!found->is_moving && !found->is_resizing),
                  "only repairs for a busy partition");
  return *found;
}

void PlanJudge::Receive(NodeId node, uint64_t bytes) {
  Facts& facts = facts_.at(node);
  facts.incoming.push_back(bytes);
  script_.Require(facts.is_target || factor_ == 0, "a copy goes to a live node that stays");
  script_.Require(facts.incoming.size() <= 2, "a node receives at most two copies at once");
  script_.Require(!facts.is_live || facts.free_bytes > 2 * std::reduce(facts.incoming.begin(),
                                                                       facts.incoming.end()),
                  "a node has room for twice what it receives");
}

void PlanJudge::CheckLeader(NodeId leader, const Nodes& replicas) {
  if (leads_at_oracle_ || Count(replicas, &Facts::is_target) == 0)
    return script_.Require(leader == NodeId(), "no preferred leader");
  script_.Require(std::ranges::count(replicas, leader) == 1 && facts_.at(leader).stays,
                  "the leader is a replica that stays");
}

void PlanJudge::CheckMove(const planner::Step& step, const Partition& partition) {
  const Nodes& before = partition.replicas;
  const Nodes& after = step.replicas;
  const Nodes added = Minus(after, before);
  script_.Require(
      factor_ > 0 && after != before && after.size() <= std::max(factor_, before.size()),
      "a move towards the replication factor");
  script_.Require(Count(after, &Facts::is_live) > after.size() / 2, "a live quorum after the move");
  script_.Require(
      after.size() >= std::min(factor_, Count(Minus(before, partition.joining), &Facts::is_member)),
      "no copy is dropped without a replacement");
  for (const NodeId node : added) Receive(node, BytesOf(partition));
  CheckLeader(step.leader, after);
  if (partition.is_moving) {
    return script_.Require(
        !All(partition.joining, &Facts::stays) || Count(partition.joining, &Facts::is_full) > 0,
        "only a move that cannot end is replaced");
  }
  if (All(before, &Facts::stays) && before.size() == wanted_)
    return CheckOptionalMove(step, partition);
  if (added.size() != 1 || !All(after, &Facts::stays)) return;
  for (const NodeId other : TargetsWithRoom(kRoomyDisk / 4, before))
    script_.Require(InZoneOf(added[0], after) <= InZoneOf(other, Minus(after, added)),
                    "a repair chooses the emptiest zone");
}

void PlanJudge::CheckOptionalMove(const planner::Step& step, const Partition& partition) {
  const Nodes dropped = Minus(partition.replicas, step.replicas);
  script_.Require(!partition.is_resizing, "only repairs during a split or merge");
  if (Count(dropped, &Facts::is_full) > 0) return;
  script_.Require(All(partition.replicas, &Facts::is_live),
                  "no move for zones or balance beside a silent replica");
  if (Crowding(step.replicas) < Crowding(partition.replicas)) return;
  script_.Require(Crowding(step.replicas) == Crowding(partition.replicas),
                  "balance keeps the zone rule");
  script_.Require(
      policy_.rebalances && partition.is_measured && partition.moved_ago >= policy_.cooldown,
      "a cause for the move");
  // Other steps, also those that wait, change what the nodes are taken to hold.
  const auto is_plain = [](const Partition& one) { return one.is_measured && !one.is_moving; };
  if (named_.size() > 1 || dropped.size() > 1 ||
      !std::ranges::all_of(cluster_.partitions, is_plain))
    return;
  const Facts& from = facts_.at(dropped[0]);
  const Facts& to = facts_.at(Minus(step.replicas, partition.replicas)[0]);
  script_.Require(from.size > to.size + SizeOf(partition) * 5 / 4 ||
                      from.load > to.load * 11 / 9 + partition.load,
                  "a move for balance narrows a gap");
}

void PlanJudge::CheckSplit(const planner::Step& step, const Partition& partition) {
  const bool is_due = step.kind == planner::Step::Kind::kSplitBySize
                          ? IsLarge(partition) && !partition.has_one_key
                          : IsHot(partition) && !partition.has_hot_key;
  script_.Require(partition.is_measured && is_due && !IsAtLimit(), "a cause for the split");
  ++resizing_;
  script_.Require(step.replicas.size() ==
                      std::clamp(Count(partition.replicas, &Facts::is_live), wanted_, factor_),
                  "a new half has enough replicas");
  const Nodes& replicas = factor_ == 0 ? partition.replicas : step.replicas;
  for (const NodeId node : replicas) Receive(node, partition.bytes / 2);
  CheckLeader(step.leader, replicas);
}

void PlanJudge::CheckMerge(const Partition& from, const Partition& into) {
  script_.Require(
      std::abs(&from - &into) == 1 && MayMerge(*std::min(&from, &into), *std::max(&from, &into)),
      "a merge of small, quiet neighbors");
  script_.Require(from.bytes <= into.bytes && from.replicas.size() <= into.replicas.size() &&
                      All(into.replicas, &Facts::is_target),
                  "the smaller one is copied, and loses no replica");
  resizing_ += 2;
  for (const NodeId node : into.replicas) Receive(node, from.bytes);
}

// ---- At rest

void PlanJudge::CheckRest() {
  for (const Partition& partition : cluster_.partitions) {
    script_.NoteRequest("the rest of", policy_.naming.Of(partition.group));
    if (!HasQuorum(partition)) continue;
    if (factor_ > 0) CheckReplicasAtRest(partition);
    CheckSizeAtRest(partition);
    CheckLeaderAtRest(partition);
  }
  if (TargetsWithRoom(kRoomyDisk / 4, {}).size() < facts_.size()) return;
  ExpectProblem("free disk space", false);
  if (policy_.rebalances && factor_ > 0) CheckBalance();
}

void PlanJudge::CheckReplicasAtRest(const Partition& partition) {
  const Nodes& replicas = partition.replicas;
  const std::string name = policy_.naming.Of(partition.group);
  const Nodes spare = TargetsWithRoom(partition.bytes, replicas);
  const size_t staying = Count(replicas, &Facts::stays);
  if ((staying < wanted_ && !spare.empty()) || replicas.size() > factor_ ||
      !All(replicas, &Facts::is_member))
    return ExpectProblem(name + " would have no live quorum");
  ExpectProblem(name + " needs a replica", staying < wanted_);
  if (staying < replicas.size()) ExpectProblem("no node can take over");
  for (const NodeId node : replicas) {
    for (const NodeId other : spare) {
      script_.Require(!facts_.at(node).is_full || !facts_.at(node).stays,
                      "a full node is relieved");
      script_.Require(!All(replicas, &Facts::is_target) ||
                          InZoneOf(node, replicas) <= InZoneOf(other, replicas),
                      "replicas spread over the zones");
    }
  }
}

void PlanJudge::CheckSizeAtRest(const Partition& partition) {
  const std::string name = policy_.naming.Of(partition.group);
  ExpectProblem(name + " has ", IsLarge(partition) && partition.has_one_key);
  ExpectProblem(name + " gets ", IsHot(partition) && partition.has_hot_key);
  const auto busy = std::ranges::count_if(cluster_.partitions, [&](const Partition& one) {
    return one.load >= policy_.split_load / 2;
  });
  if ((IsLarge(partition) && !partition.has_one_key) ||
      (IsHot(partition) && !partition.has_hot_key && std::cmp_less(busy, 4 * spread_))) {
    ExpectProblem(IsAtLimit() ? "splits have stopped" : name + " cannot split");
    script_.Require(IsAtLimit() || TargetsWithRoom(partition.bytes / 2, {}).size() <
                                       (factor_ == 0 ? members_.size() : factor_),
                    "a split where there is room");
  }
  if (&partition == cluster_.partitions.data()) return;
  const Partition& left = *std::prev(&partition);
  const Partition& from = left.bytes < partition.bytes ? left : partition;
  const Partition& into = &from == &left ? partition : left;
  script_.Require(!MayMerge(left, partition) || from.replicas.size() > into.replicas.size() ||
                      !Minus(into.replicas, TargetsWithRoom(from.bytes, {})).empty(),
                  "small, quiet neighbors merge");
}

void PlanJudge::CheckLeaderAtRest(const Partition& partition) {
  const Nodes able = TargetsWithRoom(0, Minus(members_, partition.replicas));
  if (leads_at_oracle_ || !able.empty()) CheckLeader(partition.leader, partition.replicas);
  if (leads_at_oracle_ || able.empty()) return;
  const Facts& leader = facts_.at(partition.leader);
  script_.Require(!leader.is_full, "a full node does not lead");
  uint64_t others = leader.led;
  for (const Partition& other : cluster_.partitions) {
    if (policy_.gathers_leaders ? other.replicas != partition.replicas : &other != &partition)
      continue;
    script_.Require(other.leader == partition.leader, "the same replicas have one leader");
    others -= LeadersLoad(other);
  }
  // Each load may have been measured 10 % wrong.
  for (const NodeId node : able)
    script_.Require(9 * others <= 11 * facts_.at(node).led + 20, "leaders are balanced");
}

// Loads and zones may each outweigh sizes.
void PlanJudge::CheckBalance() {
  if (Crowding(members_) > 0 || std::ranges::any_of(cluster_.partitions, &Partition::load)) return;
  const auto [emptiest, fullest] =
      std::ranges::minmax(members_, {}, [&](NodeId node) { return facts_.at(node).size; });
  const uint64_t largest = SizeOf(std::ranges::max(cluster_.partitions, {}, &Partition::bytes));
  const uint64_t most = facts_.at(fullest).size;
  script_.Require(most - facts_.at(emptiest).size <= largest + std::max(most / 25 + 1, largest / 4),
                  "sizes are balanced");
  marks::Reach({"models.balance_judged"});
}

}  // namespace lockstep::mixed
