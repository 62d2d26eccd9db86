#include "workloads/cluster/conformance/models/catalog_model.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "workloads/cluster/partition/partition_model.h"

namespace lockstep::mixed {

int64_t CatalogModel::factor() const {
  const auto found = settings.find("partitions/replication-factor");
  return found == settings.end() ? 0 : found->second;
}

bool CatalogModel::IsResizing(GroupId group) const {
  return std::ranges::any_of(
      transfers, [&](const auto& one) { return one.first == group || one.second.first == group; });
}

NodeId CatalogModel::MemberNamed(const std::string& name) const {
  Nodes named;
  for (const replica::Member& member : members.members) {
    if (name == member.name || name == absl::StrCat(absl::Hex(member.id.value())))
      named.push_back(member.id);
  }
  return named.size() == 1 && !name.empty() ? named[0] : NodeId();
}

CatalogModel::Labels CatalogModel::LabelsOf(NodeId node) const {
  if (labels.contains(node)) return labels.at(node);
  const std::string& name = members.FindAny(node)->name;
  for (auto gone = members.removed.rbegin(); gone != members.removed.rend() && !name.empty();
       ++gone) {
    if (gone->member.name == name && labels.contains(gone->member.id))
      return {labels.at(gone->member.id).zone};
  }
  return {};
}

CatalogModel::Code CatalogModel::Move(Group& group, const Nodes& voters, NodeId leader) const {
  std::set<NodeId> holders = group.leaving;
  holders.insert(group.voters.begin(), group.voters.end());
  for (const NodeId node : voters) {
    if (holders.erase(node) == 0 && members.Find(node) == nullptr) return Code::kFailedPrecondition;
  }
  group.are_all_leaving = !voters.empty() && (group.are_all_leaving || group.voters.empty());
  group.leaving = voters.empty() ? std::set<NodeId>() : holders;
  group.voters = voters;
  group.leader = leader;
  return Code::kOk;
}

CatalogModel::Code CatalogModel::Start(const planner::Step& step, const std::string& split_key,
                                       std::set<GroupId>& taken) {
  using Kind = planner::Step::Kind;
  Group& group = groups.at(step.group);
  if (taken.contains(step.group)) return Code::kFailedPrecondition;
  if (step.kind == Kind::kMove || step.kind == Kind::kLead) {
    const Code code =
        Move(group, step.kind == Kind::kMove ? step.replicas : group.voters, step.leader);
    if (code == Code::kOk) taken.insert(step.group);
    return code;
  }
  if (IsResizing(step.group) || group.range.is_empty()) return Code::kFailedPrecondition;
  if (step.kind != Kind::kMerge) return Split(step, split_key, taken);
  const ranges::Span& other = groups.at(step.into).range;
  const bool touch = other.begin < group.range.begin ? other.end == group.range.begin
                                                     : other.begin == group.range.end;
  if (taken.contains(step.into) || IsResizing(step.into) || step.into == step.group ||
      other.is_empty() || !touch)
    return Code::kFailedPrecondition;
  transfers[step.group] = {step.into, group.range};
  return Code::kOk;
}

CatalogModel::Code CatalogModel::Split(const planner::Step& step, const std::string& key,
                                       std::set<GroupId>& taken) {
  const ranges::Span& range = groups.at(step.group).range;
  if (key == range.begin || !system::SpanHas(range, key)) return Code::kFailedPrecondition;
  GroupId target = next_group;
  for (const auto& [id, spare] : groups) {
    if (!spare.range.is_empty() || spare.is_moving() || IsResizing(id) || taken.contains(id))
      continue;
    if (target == next_group || spare.serving == step.replicas) target = id;
  }
  Group child = target == next_group ? Group() : groups.at(target);
  if (Move(child, step.replicas, step.leader) != Code::kOk) return Code::kFailedPrecondition;
  if (target == next_group) {
    child = {.voters = step.replicas, .serving = step.replicas, .leader = step.leader};
    next_group = next_group + 1;
  }
  groups[target] = child;
  taken.insert(target);
  transfers[step.group] = {target, {key, range.end}};
  return Code::kOk;
}

CatalogModel::Code CatalogModel::Grant(const placement::MoveRequest& request) {
  const auto found = groups.find(GroupId(request.number));
  if (found == groups.end() || found->second.range.is_empty()) return Code::kNotFound;
  if (factor() == 0) return Code::kFailedPrecondition;
  const NodeId from = MemberNamed(request.from);
  const NodeId to = MemberNamed(request.to);
  if (from == NodeId() || to == NodeId()) return Code::kNotFound;
  Group& group = found->second;
  if (group.is_moving() || group.voters.empty()) return Code::kFailedPrecondition;
  std::set<NodeId> voters(group.voters.begin(), group.voters.end());
  if (!voters.contains(from) || !voters.insert(to).second) return Code::kInvalidArgument;
  if (LabelsOf(to).is_draining) return Code::kFailedPrecondition;
  voters.erase(from);
  return Move(group, {voters.begin(), voters.end()}, group.leader == from ? to : group.leader);
}

CatalogModel::Code CatalogModel::Grant(const placement::LabelRequest& request) {
  const NodeId node = MemberNamed(request.node);
  if (node == NodeId()) return Code::kNotFound;
  Labels next = LabelsOf(node);
  if (request.zone) next.zone = *request.zone;
  if (next.zone.size() > 63 || next.zone.find(' ') != std::string::npos)
    return Code::kInvalidArgument;
  if (request.drain) next.is_draining = *request.drain;
  const auto others = std::ranges::count_if(members.members, [&](const replica::Member& one) {
    return one.id != node && !LabelsOf(one.id).is_draining;
  });
  if (request.drain.value_or(false) && (factor() == 0 || others < factor()))
    return Code::kFailedPrecondition;
  labels[node] = next;
  return Code::kOk;
}

std::string CatalogModel::DifferenceFrom(const system::Catalog& catalog) const {
  CatalogModel found;
  for (const ranges::Partition& one : catalog.PartitionsAndSpares()) {
    const placement::Place place = catalog.layout.Of(one.group);
    const replica::Placement& nodes = place.placement;
    found.groups[one.group] = {one.range,
                               one.epoch,
                               nodes.voters,
                               place.serving,
                               place.leader,
                               {nodes.leaving.begin(), nodes.leaving.end()},
                               nodes.are_all_leaving};
    const bool leader_serves = std::ranges::count(place.serving, place.leader) > 0;
    if (!std::ranges::is_permutation(one.nodes, place.serving) ||
        (leader_serves && one.nodes[0] != place.leader))
      return "routes";
  }
  for (const auto& [source, row] : catalog.layout.transfers)
    found.transfers[source] = {row.transfer.target, row.transfer.span};
  for (const auto& [node, row] : catalog.layout.nodes)
    found.labels[node] = {row.zone, row.is_draining};
  for (const replica::RemovedMember& gone : members.removed) {
    if (catalog.IsLost(gone.member.id) != lost.contains(gone.member.id)) return "lost nodes";
  }
  if (found.groups != groups || catalog.NextGroup() != next_group) return "groups";
  if (found.transfers != transfers || catalog.layout.split_keys != split_keys)
    return "splits and merges";
  return found.labels == labels && catalog.config == settings ? "" : "labels and settings";
}

}  // namespace lockstep::mixed
