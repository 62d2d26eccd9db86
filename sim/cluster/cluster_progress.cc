// How far the nodes are.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/cluster/cluster.h"

namespace lockstep::sim {

std::vector<size_t> Cluster::Core() {
  if (shape_.spares == 0) return nemesis_->core();
  std::vector<size_t> core;
  const auto newest = Members();
  if (newest == nullptr) return core;
  for (const replica::Member& member : newest->members) core.push_back(member.id.value() - 1);
  return core;
}

const std::set<GroupId>& Cluster::Hosted() {
  if (!workloads_.front()->HostsGroups()) return hosted_;
  for (auto& node : nodes_) {
    for (uint32_t i = 0; i < shape_.shards; ++i) {
      const replica::Shard* shard = ShardOf(*node, GroupId(i));
      if (shard == nullptr) continue;
      for (const GroupId group : shard->group_ids()) {
        if (group != kGroup) hosted_.insert(group);
      }
    }
  }
  return hosted_;
}

std::vector<GroupId> Cluster::GroupsInUse() {
  std::vector<GroupId> groups = served_;
  for (const GroupId group : Hosted()) groups.push_back(group);
  return groups;
}

std::vector<size_t> Cluster::HoldersOf(GroupId group, std::vector<size_t> core) {
  const replica::Placement* newest = nullptr;
  for (auto& node : nodes_) {
    const replica::Replica* const replica = ReplicaOf(*node, group);
    if (replica != nullptr && (newest == nullptr || replica->placement().version > newest->version))
      newest = &replica->placement();
  }
  if (newest == nullptr) return core;
  std::erase_if(core, [&](size_t target) { return !newest->Includes(nodes_[target]->id()); });
  return core;
}

bool Cluster::Converged() {
  if (!MembersSettled()) return false;
  const std::vector<size_t> core = Core();
  const std::vector<GroupId> used = GroupsInUse();
  return std::all_of(used.begin(), used.end(),
                     [&](GroupId group) { return HasConverged(group, core); }) &&
         std::all_of(idle_.begin(), idle_.end(),
                     [&](GroupId group) { return IsFollowed(group, core); });
}

bool Cluster::HasConverged(GroupId group, const std::vector<size_t>& core) {
  std::optional<raft::Index> applied;
  const std::vector<size_t> holders = HoldersOf(group, core);
  for (const size_t target : core) {
    replica::Replica* replica = ReplicaOf(*nodes_[target], group);
    if (std::ranges::count(holders, target) == 0) {
      // A replica that has moved away must give its space back.
      if (replica != nullptr &&
          (!replica->is_dormant() || replica->raft().applied() > raft::Index(0)))
        return false;
      continue;
    }
    if (replica == nullptr) return false;
    const replica::ReplicaStatus status = replica->status();
    if (status.leader == NodeId(0) || status.applied != status.last_index) return false;
    if (applied && *applied != status.applied) return false;
    applied = status.applied;
  }
  return true;
}

// (A node that stays broken may go on to lead an idle group, as long as it is alive.)
bool Cluster::IsFollowed(GroupId group, const std::vector<size_t>& core) {
  NodeId leader;
  for (auto& node : nodes_) {
    replica::Replica* replica = ReplicaOf(*node, group);
    if (replica == nullptr || replica->status().role != raft::Role::kLeader) continue;
    const bool is_followed = std::all_of(core.begin(), core.end(), [&](size_t target) {
      replica::Replica* follower = ReplicaOf(*nodes_[target], group);
      return follower != nullptr && follower->status().leader == node->id();
    });
    if (is_followed) leader = node->id();
  }
  return leader != NodeId(0) && std::all_of(core.begin(), core.end(), [&](size_t target) {
           const replica::ReplicaStatus status = ReplicaOf(*nodes_[target], group)->status();
           return status.applied == status.last_index;
         });
}

uint64_t Cluster::AbstractState() {
  std::vector<replica::ReplicaStatus> replicas;
  raft::Term newest;
  raft::Index committed;
  for (auto& node : nodes_) {
    replica::Replica* replica = ReplicaOf(*node, kGroup);
    if (replica == nullptr) continue;
    replicas.push_back(replica->status());
    newest = std::max(newest, replicas.back().term);
    committed = std::max(committed, replicas.back().commit);
  }
  // Nothing, one, some, many.
  const auto much = [](uint64_t distance) { return std::min<uint64_t>((distance + 7) / 8, 3); };
  std::vector<uint64_t> states;
  for (const replica::ReplicaStatus& one : replicas) {
    const uint64_t terms_behind = std::min<uint64_t>(newest - one.term, 2);
    states.push_back(KeyOf(static_cast<uint64_t>(one.role), one.leader == NodeId(0) ? 0 : 1,
                           terms_behind, much(committed - one.commit),
                           much(one.commit - one.applied), much(one.last_index - one.commit)));
  }
  std::sort(states.begin(), states.end());
  uint64_t hash = states.size();
  for (const uint64_t state : states) hash = KeyOf(hash, state);
  return hash;
}

std::string Cluster::DescribeProgress() {
  std::string out;
  for (auto& node : nodes_) {
    absl::StrAppend(&out, out.empty() ? "" : "; ", "n", node->id().value(), " ");
    replica::Replica* replica = ReplicaOf(*node, kGroup);
    if (replica == nullptr) {
      absl::StrAppend(&out, "is not up (state ", static_cast<int>(node->state()), ")");
      continue;
    }
    const replica::ReplicaStatus status = replica->status();
    absl::StrAppend(&out, "role ", static_cast<int>(status.role), " term ", status.term.value(),
                    " leader ", status.leader.value(), " last ", status.last_index.value(),
                    " commit ", status.commit.value(), " applied ", status.applied.value());
    if (shape_.spares == 0) continue;
    const auto show = [](const std::vector<NodeId>& ids) {
      return absl::StrJoin(ids, ",",
                           [](std::string* text, NodeId id) { absl::StrAppend(text, id.value()); });
    };
    absl::StrAppend(&out, " voters ", show(status.configuration.voters), " outgoing ",
                    show(status.configuration.outgoing), " learners ",
                    show(status.configuration.learners), " of list ", replica->members()->version);
  }
  const std::vector<size_t> core = Core();
  std::vector<GroupId> groups = GroupsInUse();
  const size_t used = groups.size();
  groups.insert(groups.end(), idle_.begin(), idle_.end());
  for (size_t i = 1; i < groups.size(); ++i) {
    const GroupId group = groups[i];
    if (i < used ? HasConverged(group, core) : IsFollowed(group, core)) continue;
    absl::StrAppend(&out, "; group ", group.value(), ":");
    for (const size_t target : core) {
      replica::Replica* replica = ReplicaOf(*nodes_[target], group);
      if (replica == nullptr) continue;
      const replica::ReplicaStatus status = replica->status();
      absl::StrAppend(&out, " n", target + 1, " role ", static_cast<int>(status.role), " term ",
                      status.term.value(), " leader ", status.leader.value(), " last ",
                      status.last_index.value(), " applied ", status.applied.value(),
                      status.quiesced ? " quiesced" : "", replica->is_dormant() ? " dormant" : "");
    }
  }
  if (clients_running_ > 0) absl::StrAppend(&out, "; ", clients_running_, " clients still wait");
  return out;
}

}  // namespace lockstep::sim
