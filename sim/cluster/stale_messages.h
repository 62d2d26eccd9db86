// StaleMessages: delivers Raft messages once more when their term is over.
//
// A real network does that when a link stalls for as long as two elections take. The simulated one
// hardly ever stalls at the right moment, so these are copies that bypass it.
#ifndef LOCKSTEP_SIM_CLUSTER_STALE_MESSAGES_H_
#define LOCKSTEP_SIM_CLUSTER_STALE_MESSAGES_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "checkers/violation.h"
#include "framework/raft/message.h"
#include "framework/replica/replica.h"
#include "sim/sim_node.h"
#include "sim/world.h"

namespace lockstep::sim {

// Keeps the last message of each kind and term on each link. Now and then, right after a node has
// sent something to a peer, it receives some of what that peer sent in earlier terms. So an old
// answer arrives while the node waits for a new one. Messages of the current term are never
// repeated: the transport keeps those in order.
// Part of the Nemesis. Nothing here suspends.
class StaleMessages final {
 public:
  // Hands a message to the replica of its receiver, whose process runs.
  using Deliver = std::function<void(GroupId, raft::Message)>;

  // Both are borrowed.
  StaleMessages(World& world, const std::vector<SimNode*>& nodes) : world_(world), nodes_(nodes) {}

  // Nothing is delivered without it.
  void set_deliver(Deliver deliver) { deliver_ = std::move(deliver); }
  // Every Raft message, as it leaves its node.
  void OnSent(GroupId group, const raft::Message& message);
  // Delivers nothing any more.
  void Stop() { stopped_ = true; }

 private:
  struct Link final {
    std::deque<raft::Message> kept;  // oldest first
    raft::Term term;                 // of the sender
    uint64_t sent_in_term = 0;
  };

  static void Keep(Link& link, const raft::Message& message);
  void DeliverSoon(GroupId group, const raft::Message& message);

  World& world_;
  const std::vector<SimNode*>& nodes_;
  Deliver deliver_;
  std::map<std::tuple<GroupId, NodeId, NodeId>, Link> links_;  // by group, sender and receiver
  bool stopped_ = false;
};

// Lets the replica receive a message of an earlier term. A violation if that changes its role,
// term, vote, leader, log or commit index, or what it believes the sender to hold. The message
// names nodes, not replicas.
std::optional<checkers::Violation> ReceiveStale(replica::Replica& replica, raft::Message message);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_STALE_MESSAGES_H_
