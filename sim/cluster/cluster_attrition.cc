// Corruption while members change. The fault budget counts machines and cannot protect a quorum
// that moves, so the copies that remain are counted instead.
#include <algorithm>
#include <map>
#include <vector>

#include "sim/cluster/cluster.h"

namespace lockstep::sim {

void Cluster::NoteConfiguration(SimNode& node, GroupId group) {
  const replica::Replica* const replica = ReplicaOf(node, group);
  if (replica == nullptr) return;
  const raft::Raft& raft = replica->raft();
  auto& [index, configuration] = newest_configurations_[group];
  if (raft.applied() < index || (raft.applied() == index && !configuration.voters.empty())) return;
  index = raft.applied();
  configuration = replica->ids().NodesOf(raft.configuration());
}

void Cluster::RetireSpoiledNodes() {
  for (size_t target = 0; target < nodes_.size(); ++target) {
    if (!nemesis_->atlas().Spoiled(target)) continue;
    for (const GroupId group : GroupsInUse()) NoteConfiguration(*nodes_[target], group);
    nodes_[target]->Kill();
    operator_->Retire(nodes_[target]->id());
  }
}

Shortage Cluster::ShortageIn(GroupId group) {
  std::map<NodeId, ReplicaCopy> copies;
  for (size_t target = 0; target < nodes_.size(); ++target) {
    copies[nodes_[target]->id()] = CopyAt(target, group);
    NoteConfiguration(*nodes_[target], group);
  }
  raft::Configuration newest = newest_configurations_[group].second;
  // No replica has ever run.
  if (newest.voters.empty()) {
    for (uint32_t i = 0; i < shape_.nodes; ++i) newest.voters.push_back(nodes_[i]->id());
  }
  const Shortage shortage = ShortageOf(newest, copies);
  if (shortage != Shortage::kNone) return shortage;
  // A replica counts votes by the configuration that it has applied. If the knowledge of a commit
  // was lost, the survivors need a quorum of the older one too.
  const replica::Replica* ahead = nullptr;
  for (auto& node : nodes_) {
    const replica::Replica* const replica = ReplicaOf(*node, group);
    if (replica == nullptr || copies[node->id()].health != ReplicaCopy::Health::kIntact) continue;
    if (ahead == nullptr || replica->raft().applied() > ahead->raft().applied()) ahead = replica;
  }
  const bool is_stuck =
      ahead != nullptr && ShortageOf(ahead->status().configuration, copies) != Shortage::kNone;
  return is_stuck ? Shortage::kCommit : Shortage::kNone;
}

Shortage Cluster::WorstShortage() {
  Shortage worst = Shortage::kNone;
  if (!has_attrition()) return worst;
  for (const GroupId group : GroupsInUse()) worst = std::max(worst, ShortageIn(group));
  return worst;
}

}  // namespace lockstep::sim
