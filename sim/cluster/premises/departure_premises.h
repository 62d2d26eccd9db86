// DeparturePremises: a group that keeps removed members drops one only when the groups with higher
// ids no longer need its vote. Its oracle is "departure".
#ifndef LOCKSTEP_SIM_CLUSTER_PREMISES_DEPARTURE_PREMISES_H_
#define LOCKSTEP_SIM_CLUSTER_PREMISES_DEPARTURE_PREMISES_H_

#include <map>
#include <set>

#include "framework/raft/configuration.h"
#include "sim/cluster/premises/premise.h"

namespace lockstep::sim {

class DeparturePremises final {
 public:
  void ExpectKeeping(GroupId group) { keepers_.insert(group); }

  // A replica uses `nodes` at that index. It has the ids of nodes, not of replicas.
  BrokenPremise OnConfiguration(GroupId group, raft::Index applied,
                                const raft::Configuration& nodes) {
    Newest& newest = groups_[group];
    if (applied < newest.index) return std::nullopt;
    const Newest before = std::exchange(newest, {applied, nodes});
    if (!keepers_.contains(group)) return std::nullopt;
    for (const NodeId node : raft::Members(before.nodes)) {
      if (std::ranges::count(raft::Members(nodes), node) > 0) continue;
      for (const auto& [id, other] : groups_) {
        if (id <= group || !raft::IsVoter(other.nodes, node)) continue;
        return PremiseFails("departure", "drops node ", node.value(),
                            ", which still votes in group ", id.value());
      }
    }
    return std::nullopt;
  }

 private:
  struct Newest final {
    raft::Index index;
    raft::Configuration nodes;
  };

  std::set<GroupId> keepers_;
  std::map<GroupId, Newest> groups_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_PREMISES_DEPARTURE_PREMISES_H_
