// The oracle "safe to stop": if the cluster says so of a member, each of its groups has a quorum of
// other voters that ran during the question, and whose logs have all that was applied before it.
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/raft/configuration.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::sim {

std::function<void()> Cluster::PrepareStopCheck(NodeId node) {
  const auto newest_status = [this](GroupId group) {
    replica::ReplicaStatus newest;
    for (const auto& one : nodes_) {
      const replica::Replica* const replica = ReplicaOf(*one, group);
      if (replica != nullptr && replica->status().applied > newest.applied)
        newest = replica->status();
    }
    return newest;
  };
  std::map<GroupId, replica::ReplicaStatus> before;
  for (const GroupId group : GroupsInUse()) before[group] = newest_status(group);
  std::vector<uint64_t> incarnations;
  std::vector<bool> was_off;
  std::vector<bool> was_wiped;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    incarnations.push_back(nodes_[i]->incarnation());
    was_off.push_back(nodes_[i]->state() == SimNode::State::kOff);
    was_wiped.push_back(IsWiped(i));
  }
  const auto lacks = [=, this](size_t i, GroupId group, raft::Index index) -> bool {
    if (was_wiped[i] || nodes_[i]->incarnation() != incarnations[i]) return was_wiped[i];
    const replica::Replica* const replica = ReplicaOf(*nodes_[i], group);
    return replica != nullptr ? replica->raft().last_index() < index : was_off[i];
  };
  return [=, this] {
    // A repair may shorten a log.
    const bool was_cut = WasCorruptionRead(world_) && WasReached(world_, {"log.repaired"});
    if (Exempts(was_cut, {"exemption.stop_check_after_corruption"})) return;
    for (const auto& [group, status] : before) {
      const replica::ReplicaStatus now = newest_status(group);
      // Otherwise it is not certain which configuration was in force.
      const bool is_steady = now.term == status.term && now.configuration == status.configuration &&
                             status.leader != NodeId(0);
      if (Exempts(!is_steady, {"exemption.stop_check_during_change"}) ||
          !raft::IsVoter(now.configuration, node))
        continue;
      std::map<NodeId, ReplicaCopy> copies;
      for (size_t i = 0; i < nodes_.size(); ++i) {
        if (nodes_[i]->id() != node && !lacks(i, group, status.applied))
          copies[nodes_[i]->id()] = {ReplicaCopy::Health::kIntact};
      }
      if (ShortageOf(now.configuration, copies) == Shortage::kNone) continue;
      // Older programs do not report their copies.
      if (Exempts(WasReached(world_, {"upgrade.old_program_started"}),
                  {"exemption.stop_check_with_old_program"}))
        continue;
      oracle_.Report(checkers::Violation{"safe to stop",
                                         absl::StrCat("it was called safe to stop, but group ",
                                                      group.value(), " has no quorum without it"),
                                         absl::StrCat("node ", node.value())});
    }
  };
}

}  // namespace lockstep::sim
