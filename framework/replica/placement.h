// Placement: the nodes that hold a hosted group, if those are not all members.
//
// A replica on any other node is dormant. It sends and receives nothing and deletes its state, but
// keeps its term, its vote and the end of its log. Raft takes it for a node that is down and then
// returns without a store, so a node can leave a group and come back under the same id.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_PLACEMENT_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_PLACEMENT_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "framework/base/ids.h"

namespace lockstep::replica {

// A value. Keep a former voter in `leaving` until Replica::IsPlaced holds and the new voters have
// the state: it deletes its copy as soon as it is not listed.
struct Placement final {
  uint64_t version = 0;           // rises with every change
  std::vector<NodeId> voters{};   // sorted; empty: the group follows the member list
  std::vector<NodeId> leaving{};  // become learners once all of `voters` can vote
  bool are_all_leaving = false;   // as if `leaving` listed every other node

  bool Includes(NodeId node) const {
    return voters.empty() || are_all_leaving || std::ranges::count(voters, node) > 0 ||
           std::ranges::count(leaving, node) > 0;
  }
  bool operator==(const Placement&) const = default;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_PLACEMENT_H_
