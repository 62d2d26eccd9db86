#include "sim/cluster/intact_copies.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "framework/raft/configuration.h"

namespace lockstep::sim {

Shortage ShortageOf(const raft::Configuration& configuration,
                    const std::map<NodeId, ReplicaCopy>& copies) {
  using Health = ReplicaCopy::Health;
  std::optional<std::pair<raft::Term, raft::Index>> best;
  for (const auto& [id, copy] : copies) {
    if (copy.health == Health::kIntact && raft::IsVoter(configuration, id) && best < copy.log_end)
      best = copy.log_end;
  }
  const auto has_quorum = [&](const auto& counts) {
    const auto has_majority = [&](const std::vector<NodeId>& voters) {
      const auto is_counted = [&](NodeId id) {
        return copies.contains(id) && counts(copies.at(id));
      };
      return voters.empty() || 2 * std::ranges::count_if(voters, is_counted) > std::ssize(voters);
    };
    return has_majority(configuration.voters) && has_majority(configuration.outgoing);
  };
  const auto is_there = [](const ReplicaCopy& copy) { return copy.health != Health::kLost; };
  const auto votes = [](const ReplicaCopy& copy) { return copy.health >= Health::kNoState; };
  const auto elects = [&](const ReplicaCopy& copy) { return votes(copy) && copy.log_end <= best; };
  if (!has_quorum(is_there)) return Shortage::kNodes;
  if (!has_quorum(votes)) return Shortage::kVotes;
  return has_quorum(elects) ? Shortage::kNone : Shortage::kStates;
}

}  // namespace lockstep::sim
