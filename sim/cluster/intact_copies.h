// Whether enough intact copies of a group remain for it to recover without an operator.
#ifndef LOCKSTEP_SIM_CLUSTER_INTACT_COPIES_H_
#define LOCKSTEP_SIM_CLUSTER_INTACT_COPIES_H_

#include <map>
#include <utility>

#include "framework/raft/types.h"

namespace lockstep::sim {

// What one node still has of a group.
struct ReplicaCopy final {
  enum class Health {
    kLost,     // gone, wiped, or corrupt beyond repair
    kNoVote,   // corrupt: it does not start, or its log was cut and needs a leader
    kNoState,  // its log is intact, so it votes; its state has to come from a leader
    kIntact,
  };
  Health health = Health::kLost;
  std::pair<raft::Term, raft::Index> log_end{};
};

// From best to worst.
enum class Shortage {
  kNone,
  kCommit,  // the survivors missed the commit of a change of members, and lack the older quorum
  kStates,  // a quorum votes, but would elect no voter that has a state
  kVotes,   // a quorum is there, but too few of it may vote
  kNodes,   // no quorum is left
};

// kNone if a voter with an intact copy can win an election in this configuration, in both halves of
// a joint one. A node that is not in `copies` is lost.
Shortage ShortageOf(const raft::Configuration& configuration,
                    const std::map<NodeId, ReplicaCopy>& copies);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_INTACT_COPIES_H_
