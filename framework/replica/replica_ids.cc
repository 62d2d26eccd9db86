#include "framework/replica/replica_ids.h"

#include <algorithm>
#include <set>
#include <utility>

#include "framework/base/check.h"

namespace lockstep::replica {

ReplicaIds::ReplicaIds(const std::map<NodeId, ReplicaId>& by_node) : partners_(by_node) {
  CHECK(AreValid(by_node));
  for (const auto& [node, replica] : by_node) partners_[replica] = node;
}

bool ReplicaIds::AreValid(const std::map<NodeId, ReplicaId>& by_node) {
  std::set<NodeId> ids;
  for (const auto& [node, replica] : by_node) ids.insert({node, replica});
  return ids.size() == 2 * by_node.size() && !ids.contains(NodeId(0));
}

raft::Configuration ReplicaIds::ReplicasAt(raft::Configuration nodes) const {
  for (auto* ids : {&nodes.voters, &nodes.outgoing, &nodes.learners, &nodes.learners_next}) {
    for (NodeId& id : *ids) id = Partner(id);
    std::ranges::sort(*ids);
  }
  return nodes;
}

raft::Configuration ReplicaIds::NodesOf(raft::Configuration replicas) const {
  return ReplicasAt(std::move(replicas));
}

}  // namespace lockstep::replica
