// ReplicaIds: the ids under which Raft knows the replicas of one group, and their nodes.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_REPLICA_IDS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_REPLICA_IDS_H_

#include <map>

#include "framework/base/ids.h"
#include "framework/raft/types.h"

namespace lockstep::replica {

// What Raft's messages, votes and configurations hold. Raft calls it a NodeId.
using ReplicaId = NodeId;

// A node that leaves a group and comes back has a new replica there. That gets a new id, so no vote
// or acknowledgement of the old one counts for it. A value; all replicas of a group need the same.
class ReplicaIds final {
 public:
  // Each replica has the id of its node.
  ReplicaIds() = default;
  // The same, except for these nodes. REQUIRES: AreValid(by_node), and no id is any node's.
  explicit ReplicaIds(const std::map<NodeId, ReplicaId>& by_node);

  // No id is 0 or appears twice.
  static bool AreValid(const std::map<NodeId, ReplicaId>& by_node);

  // 0 stays 0.
  ReplicaId ReplicaAt(NodeId node) const { return Partner(node); }
  // The inverse. A replica that was replaced gives an id that no node has.
  NodeId NodeOf(ReplicaId replica) const { return Partner(replica); }
  raft::Configuration ReplicasAt(raft::Configuration nodes) const;
  raft::Configuration NodesOf(raft::Configuration replicas) const;
  bool are_node_ids() const { return partners_.empty(); }

 private:
  NodeId Partner(NodeId id) const {
    const auto found = partners_.find(id);
    return found == partners_.end() ? id : found->second;
  }

  std::map<NodeId, NodeId> partners_;  // node to replica, and replica to node
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_REPLICA_IDS_H_
