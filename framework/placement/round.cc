#include "framework/placement/round.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"

namespace lockstep::placement {
namespace {

using StepKind = planner::Step::Kind;

// The planner knows only groups that have replicas of their own, or none that have.
std::vector<planner::Step> StepsToMode(const Round& round, const Map& map,
                                       const replica::MemberList& members) {
  const bool places = round.policy.replication_factor > 0;
  planner::Step step;
  step.reason = places ? "it stays on the voters it had" : "the replication factor is 0";
  for (const replica::Member& member : members.members) {
    if (places && !member.is_learner) step.replicas.push_back(member.id);
  }
  std::vector<planner::Step> steps;
  for (const planner::Partition& view : round.cluster.partitions) {
    step.group = view.group;
    if (map.Of(step.group).placement.voters.empty() == places) steps.push_back(step);
  }
  return steps;
}

// By the map and the member list, from which the planner's view is derived.
void CheckNewReplicas(const planner::Step& step, const Map& map,
                      const replica::MemberList& members) {
  CHECK(step.kind != StepKind::kMove || !step.replicas.empty()) << "a move leaves no replica";
  for (const NodeId node : step.replicas) {
    if (step.kind == StepKind::kMove && map.Of(step.group).Names(node)) continue;
    CHECK(members.Find(node) != nullptr && !map.Of(node).is_draining)
        << "a copy goes to a node that leaves";
  }
}

Explanation::Group ExplainGroup(const planner::Partition& view, const Place& place) {
  Explanation::Group group{.bytes = view.bytes, .load = view.load, .reason = place.reason};
  for (const NodeId node : view.replicas) group.replicas.push_back(node.value());
  for (const NodeId node : place.placement.leaving) group.leaving.push_back(node.value());
  if (place.is_moving()) {
    group.activity = place.serving == place.placement.voters ? "its old replicas are leaving"
                                                             : "its new replicas are catching up";
  }
  return group;
}

}  // namespace

void Decide(const Map& map, const replica::MemberList& members, const Survey& survey,
            Round& round) {
  const planner::Plan own = std::exchange(round.plan, {StepsToMode(round, map, members), {}});
  if (!round.plan.steps.empty()) return;
  planner::Policy policy = round.policy;
  policy.replication_factor = std::min(policy.replication_factor, members.members.size());
  round.plan = planner::MakePlan(round.cluster, policy);
  std::set<GroupId> named;
  for (const planner::Step& step : round.plan.steps) {
    CHECK(named.insert(step.group).second) << "the planner has two steps for one group";
    if (base::AreCostlyChecksOn()) CheckNewReplicas(step, map, members);
    const ReplicaReport report = survey.Of(step.group).report;
    round.split_keys.try_emplace(
        step.group, step.kind == StepKind::kSplitByLoad ? report.load_key : report.size_key);
  }
  round.plan.steps.insert(round.plan.steps.end(), own.steps.begin(), own.steps.end());
  round.plan.problems.insert(round.plan.problems.end(), own.problems.begin(), own.problems.end());
}

std::string DescribeStep(const planner::Step& step, const planner::Naming& naming) {
  const char* verb = "split";
  if (step.kind == StepKind::kMove) verb = "move";
  if (step.kind == StepKind::kLead) verb = "change the leader of";
  if (step.kind == StepKind::kMerge) verb = "merge";
  return absl::StrCat(verb, " ", naming.Of(step.group), ": ", step.reason);
}

Explanation ExplainRound(const Round& round, const Map& map, const Survey& survey) {
  const planner::Naming& naming = round.policy.naming;
  Explanation out{.replication_factor = round.policy.replication_factor,
                  .problems = round.plan.problems,
                  .is_at_rest = round.plan.steps.empty()};
  for (const planner::Node& node : round.cluster.nodes) {
    out.nodes.push_back({node.id.value(), node.name, node.zone, node.is_draining,
                         static_cast<uint64_t>(node.silent_for / Milliseconds(1)),
                         node.free_bytes});
  }
  for (const planner::Partition& view : round.cluster.partitions) {
    Explanation::Group& group = out.groups.emplace_back(ExplainGroup(view, map.Of(view.group)));
    group.number = naming.NumberOf(view.group);
    group.leader = survey.Of(view.group).leader.value();
    out.is_at_rest &= view.is_measured && !view.is_moving && !view.is_resizing;
  }
  for (const planner::Step& step : round.plan.steps)
    out.next_steps.push_back(DescribeStep(step, naming));
  return out;
}

absl::Status CheckTarget(const Explanation& view, uint64_t number, NodeId target) {
  const auto node = std::ranges::find(view.nodes, target.value(), &Explanation::Node::id);
  if (node == view.nodes.end() || node->silent_ms > 0)
    return absl::FailedPreconditionError("the target does not answer: start it, or choose another");
  const auto group = std::ranges::find(view.groups, number, &Explanation::Group::number);
  // The snapshot is staged before it is installed.
  if (group == view.groups.end() || node->free_bytes > 2 * group->bytes) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the target's disk is too full: the move needs over ", 2 * group->bytes,
                   " bytes above the reserve, and it has ", node->free_bytes,
                   ". Free space, or choose another node"));
}

}  // namespace lockstep::placement
