// How long a healthy majority may go without service. The nodes outside it may stay broken for good
// (broken_rest.h).
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/premises/premise.h"

namespace lockstep::sim {
namespace {

// For connections that the faults have left half open, and for TCP's next handshake.
constexpr Duration kReconnectionTime = Seconds(5);
// Allows for split votes.
constexpr int kOutageElectionTimeouts = 8;
constexpr int kCutLinkTimeouts = 10;
// One election, with a promise to wait out.
constexpr int kCutLinkOutageTimeouts = 5;

}  // namespace

void Cluster::CheckOutages() {
  if (world_.rates().outage_checks == 0 || !nemesis_->is_healed()) return;
  const bool has_lost_copies =
      WasCorruptionRead(world_) || WasReached(world_, {"exemption.node_written_off"});
  if (Exempts(has_attrition() && has_lost_copies, {"exemption.outage_in_attrition"})) return;
  const Duration limit = kReconnectionTime + kOutageElectionTimeouts * ElectionTimeouts().second;
  const std::vector<size_t> core = Core();
  for (const GroupId group : GroupsInUse()) {
    auto& [since, commit] = last_served_.try_emplace(group, world_.now(), 0).first->second;
    if (IsServed(group, commit) ||
        Exempts(!HasHealthyMajority(group, core), {"exemption.no_healthy_majority"})) {
      since = world_.now();
      continue;
    }
    ++world_.marks()[core.size() < shape_.nodes ? "outage.beside_lasting_fault" : "outage.timed"];
    if (world_.now() - since <= limit) continue;
    oracle_.Report(
        checkers::Violation{"outage",
                            absl::StrCat("a healthy majority is connected and does not serve: for ",
                                         limit / Milliseconds(1), " ms; ", DescribeProgress()),
                            absl::StrCat("group ", group.value())});
  }
}

bool Cluster::HasHealthyMajority(GroupId group, const std::vector<size_t>& core) {
  std::set<NodeId> healthy;
  std::vector<raft::Configuration> configurations;
  for (const size_t target : core) {
    const replica::Replica* const replica = ReplicaOf(*nodes_[target], group);
    if (replica == nullptr || replica->is_dormant() || IsWiped(target)) continue;
    const replica::ReplicaStatus status = replica->status();
    configurations.push_back(status.configuration);
    if (!status.abstains && !status.awaits_state &&
        !MayHaveReadCorruption(world_, nemesis_->atlas(), target))
      healthy.insert(nodes_[target]->id());
  }
  return !healthy.empty() && std::ranges::all_of(configurations, [&](const auto& configuration) {
    return HoldsForQuorum(configuration, [&](NodeId id) { return healthy.contains(id); });
  });
}

bool Cluster::IsServed(GroupId group, raft::Index& commit) {
  for (const auto& node : nodes_) {
    const replica::Replica* const replica = ReplicaOf(*node, group);
    if (replica == nullptr || replica->raft().role() != raft::Role::kLeader) continue;
    const replica::ReplicaStatus status = replica->status();
    const auto follows = [&](NodeId id) {
      const replica::Replica* const voter = ReplicaOf(*nodes_.at(id.value() - 1), group);
      return voter != nullptr && voter->leader() == node->id();
    };
    if (!HoldsForQuorum(status.configuration, follows)) continue;
    if (std::exchange(commit, status.commit) < status.commit || status.commit == status.last_index)
      return true;
  }
  return false;
}

// The third node reaches both ends of the link, so its clients must hardly notice.
std::string Cluster::OutlastCutLink(const Leadership& before, uint64_t attempt) {
  const HostId leader = nodes_[before.target]->host();
  const HostId follower = nodes_[(before.target + 1 + attempt % 2) % nodes_.size()]->host();
  SimNode& third = *nodes_[(before.target + 2 - attempt % 2) % nodes_.size()];
  const uint64_t way = world_.draws().Given("drill.cut_way", attempt, world_.seed() % 3, 0);
  if (way != 1) network_.Cut(leader, follower);
  if (way != 2) network_.Cut(follower, leader);
  ++world_.marks()["outage.link_stays_cut"];
  const Duration timeout = ElectionTimeouts().second;
  Duration outage(0);
  for (const VirtualTime end = world_.now() + kCutLinkTimeouts * timeout; world_.now() < end;) {
    const VirtualTime asked = world_.now();
    const bool is_answered = AnswersRead(third, kGroup);
    if (is_answered) outage += world_.now() - asked;
    world_.RunFor(timeout / 2);
    if (!is_answered) outage += world_.now() - asked;
  }
  network_.RestoreAll();
  if (outage <= kCutLinkOutageTimeouts * timeout) return "";
  return absl::StrCat("one cut link kept another node from serving: for ", outage / Milliseconds(1),
                      " ms");
}

}  // namespace lockstep::sim
