#include "workloads/cluster/conformance/models/polled_round.h"

#include <algorithm>

#include "kv/cluster/placement/explanation.h"
#include "kv/cluster/placement/partition_round.h"
#include "workloads/cluster/conformance/steps.h"
#include "workloads/cluster/partition/partition_model.h"

namespace lockstep::mixed {

placement::Round PolledRound::Next(const system::Catalog& catalog) {
  const planner::Policy policy = system::PolicyOf(catalog, model_.members);
  Poll(catalog, policy.cooldown);
  std::vector<GroupId> groups;
  for (const ranges::Partition& one : catalog.PartitionsAndSpares()) groups.push_back(one.group);
  placement::Round round{policy, survey_.View(catalog.layout, groups, model_.members, now_)};
  system::RefineRound(catalog, survey_, model_.members, round);
  JudgeNodes(round.cluster.nodes);
  for (const planner::Partition& view : round.cluster.partitions) JudgeGroup(view, round);
  const std::map<GroupId, std::string> requested = round.split_keys;
  placement::Decide(catalog.layout, model_.members, survey_, round);

  for (const planner::Step& step : round.plan.steps) {
    const placement::ReplicaReport& last = reported_[step.group].last;
    const bool is_by_load = step.kind == planner::Step::Kind::kSplitByLoad;
    if (!is_by_load && step.kind != planner::Step::Kind::kSplitBySize) continue;
    const std::string& own = is_by_load ? last.load_key : last.size_key;
    script_.Require(round.split_keys[step.group] ==
                        (requested.contains(step.group) ? requested.at(step.group) : own),
                    "a split has the key of its cause");
  }
  for (const auto& [id, group] : model_.groups) {
    if (group.voters.empty() == (model_.factor() == 0)) continue;
    const auto step = std::ranges::find(round.plan.steps, id, &planner::Step::group);
    script_.Require(step != round.plan.steps.end(),
                    "a partition follows a factor that becomes or leaves 0");
    script_.Expect(std::ssize(step->replicas),
                   model_.factor() == 0 ? 0
                                        : std::ranges::count(model_.members.members, false,
                                                             &replica::Member::is_learner));
  }
  JudgeExplanation(
      system::ToExplanation(system::ToResponse(ExplainRound(round, catalog.layout, survey_))),
      round);
  return round;
}

void PolledRound::Poll(const system::Catalog& catalog, Duration cooldown) {
  now_ = now_ + Seconds(1);
  std::set<NodeId> wanted;
  for (const replica::Member& member : model_.members.members) wanted.insert(member.id);
  for (const auto& [id, group] : model_.groups)
    wanted.insert(group.voters.begin(), group.voters.end());
  script_.Require(
      std::ranges::equal(survey_.BeginPoll(catalog.layout, model_.members, now_), wanted),
      "a poll of members and voters");
  replies_.clear();
  for (const NodeId node : wanted) {
    heard_.try_emplace(node, now_, placement::NodeReport());
    auto& reply = replies_[node];
    if (script_.Chance(12)) continue;
    reply = {script_.OneOf({"", "own"}),
             script_.Chance(80) ? uint64_t{1} << 40 : script_.OneOf<uint64_t>({0, 200, 201})};
    heard_[node] = {now_, *reply};
  }
  for (const auto& [id, group] : model_.groups) Report(id, group);
  survey_.EndPoll(replies_, cooldown, now_);
}

void PolledRound::Report(GroupId id, const CatalogModel::Group& group) {
  Reported& known = reported_[id];
  known.leader = NodeId();
  auto& [node, reply] = PickFrom(script_, replies_);
  if (!reply || group.range.is_empty()) return;
  const placement::ReplicaReport report{
      .group = id,
      .leads = script_.Chance(95),
      .epoch = script_.Chance(90) ? group.epoch : 1,
      .bytes = script_.Chance(90) ? 100 : uint64_t{1} << 30,
      .load = script_.Chance(90) ? script_.Below(9) : 5000,
      .size_key = script_.Chance(80) ? group.range.begin + "s" : "",
      .load_key = script_.Chance(80) ? group.range.begin + "l" : ""};
  reply->replicas.push_back(report);
  if (!report.leads || report.epoch < known.last.epoch) return;
  known = {report, node, report.epoch > known.last.epoch ? now_ : known.resized_at};
}

void PolledRound::JudgeNodes(const std::vector<planner::Node>& nodes) {
  for (const auto& [id, reply] : replies_) {
    const bool is_member = model_.members.Find(id) != nullptr;
    const auto node = std::ranges::find(nodes, id, &planner::Node::id);
    script_.Expect(node != nodes.end(), is_member || reply.has_value());
    if (node == nodes.end()) continue;
    const auto& [heard_at, last] = heard_.at(id);
    const CatalogModel::Labels labels = model_.LabelsOf(id);
    script_.Require(
        node->zone == (model_.labels.contains(id) || last.zone.empty() ? labels.zone : last.zone) &&
            node->is_draining == (labels.is_draining || !is_member) && !node->name.empty(),
        "the model's labels");
    script_.Require((node->silent_for == Duration(0)) == reply.has_value() &&
                        node->silent_for / Seconds(1) == (now_ - heard_at) / Seconds(1) &&
                        node->free_bytes == last.free_bytes,
                    "the node's last answer");
  }
}

void PolledRound::JudgeGroup(const planner::Partition& view, const placement::Round& round) {
  const CatalogModel::Group& group = model_.groups.at(view.group);
  script_.Require(group.voters.empty() ? view.replicas.size() == model_.members.members.size()
                                       : view.replicas == group.voters,
                  "the model's replicas");
  script_.Require(view.is_moving == group.is_moving() && view.leader == group.leader,
                  "the model's place");
  for (const NodeId node : group.voters) {
    const bool serves = group.serving.empty() || std::ranges::count(group.serving, node) > 0;
    const bool is_there = replies_.at(node) && model_.members.Find(node) != nullptr;
    script_.Expect(std::ranges::count(view.joining, node),
                   group.is_moving() && !(serves && is_there));
  }
  const bool splits = round.split_keys.contains(view.group);
  script_.Expect(view.is_resizing, splits || model_.IsResizing(view.group));
  script_.Expect(view.is_pinned,
                 group.range.is_empty() || model_.split_keys.contains(group.range.begin));
  if (group.range.is_empty())
    return script_.Require(view.is_measured && view.load == 0, "an idle spare");
  if (!group.leaving.empty())
    script_.Require(view.moved_ago == Duration(0), "a move starts the cooldown");

  const auto& [last, leader, resized_at] = reported_.at(view.group);
  script_.Expect(view.is_measured, leader != NodeId() && last.epoch == group.epoch);
  script_.Require(view.bytes == last.bytes && view.load == last.load &&
                      view.peak_load >= last.load && view.has_hot_key == last.load_key.empty() &&
                      view.has_one_key == last.size_key.empty() &&
                      view.resized_ago == (view.is_measured ? now_ - resized_at : Duration(0)),
                  "the leader's last report");
  const auto divides = [&](const std::string& key) {
    return key != group.range.begin && system::SpanHas(group.range, key);
  };
  if (splits)
    script_.Require(divides(round.split_keys.at(view.group)), "a requested key of this partition");
  if (splits || round.split_keys.size() + model_.transfers.size() < 8)
    script_.Expect(splits, view.is_measured && !model_.IsResizing(view.group) &&
                               std::ranges::any_of(model_.split_keys, divides));
}

void PolledRound::JudgeExplanation(const placement::Explanation& view,
                                   const placement::Round& round) {
  const auto is_same = [](const placement::Explanation::Node& shown, const planner::Node& node) {
    return shown.id == node.id.value() && shown.name == node.name && shown.zone == node.zone &&
           shown.is_draining == node.is_draining &&
           std::cmp_equal(shown.silent_ms, node.silent_for / Milliseconds(1)) &&
           shown.free_bytes == node.free_bytes;
  };
  script_.Require(std::ranges::equal(view.nodes, round.cluster.nodes, is_same) &&
                      view.problems == round.plan.problems &&
                      view.next_steps.size() == round.plan.steps.size() &&
                      view.groups.size() == model_.groups.size() &&
                      std::cmp_equal(view.replication_factor, model_.factor()),
                  "an explanation of this round");
  bool is_at_rest = round.plan.steps.empty() && model_.transfers.empty();
  const auto number = [](NodeId node) { return node.value(); };
  for (size_t i = 0; i < view.groups.size(); ++i) {
    const placement::Explanation::Group& shown = view.groups[i];
    const planner::Partition& seen = round.cluster.partitions[i];
    script_.Require(
        shown.number == seen.group.value() && shown.bytes == seen.bytes &&
            shown.load == seen.load && shown.leader == reported_.at(seen.group).leader.value() &&
            shown.activity.empty() != seen.is_moving &&
            std::ranges::equal(shown.replicas, seen.replicas, {}, {}, number) &&
            std::ranges::equal(shown.leaving, model_.groups.at(seen.group).leaving, {}, {}, number),
        "an explanation of this group");
    is_at_rest &= seen.is_measured && !seen.is_moving;
    const auto& [node, reply] = PickFrom(script_, replies_);
    script_.Expect(CheckTarget(view, shown.number, node).ok(),
                   reply && reply->free_bytes > 2 * seen.bytes);
  }
  script_.Expect(view.is_at_rest, is_at_rest);
}

}  // namespace lockstep::mixed
