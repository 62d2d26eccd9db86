// Whether nodes hold no more than they may, and keep their groups' time.
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/limits.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/time_bound.h"

namespace lockstep::sim {
namespace {

// The largest request of the workloads, as an entry; and what that adds to it.
constexpr uint64_t kRequestBytes = 4096;
constexpr uint64_t kEnvelopeBytes = 64;

std::string Beyond(const char* what, uint64_t held, uint64_t bound) {
  return held <= bound ? "" : absl::StrCat(held, " ", what, ", the bound is ", bound);
}

// What there is too much of; "" if nothing.
std::string BeyondBounds(const replica::HeldBytes& held, uint64_t append_bytes_max) {
  // What is taken at once may be more than there is room for: an append, a forward.
  const uint64_t at_once = std::max<uint64_t>(append_bytes_max, held.pending_max) + kRequestBytes;
  std::string beyond = Beyond("bytes of log in memory", held.log, held.log_max + at_once);
  if (!beyond.empty()) return beyond;
  // A single one may be larger than the bound.
  const uint64_t more = held.pending_count <= 1 ? kRequestBytes : kEnvelopeBytes;
  beyond = Beyond("bytes of requests", held.pending, held.pending_max + more);
  if (!beyond.empty()) return beyond;
  return Beyond("requests", held.pending_count, held.pending_count_max);
}

void CheckLastTime(const raft::Raft& raft, World& world, Cluster& cluster) {
  if (raft.role() != raft::Role::kLeader || raft.last_index() < raft.first_index()) return;
  std::vector<Duration> leads;
  leads.reserve(cluster.nodes().size());
  for (const auto& node : cluster.nodes()) leads.push_back(node->clock().greatest_lead());
  const bool is_alone = leads.size() == 1;
  if (is_alone) leads.emplace_back(0);
  const Duration lead =
      WallTime{raft.EntryAt(raft.last_index()).timestamp_ns} - TrueWallTime(world);
  const auto broken = CheckTimeBound(lead, leads, Nanoseconds(world.now().ns));
  if (!broken) return;
  // Some leader may have been a sole voter, or had peers that did not report their clocks.
  if (!Exempts(is_alone || WasReached(world, {"operator.change_sent"}) ||
                   WasReached(world, {"upgrade.old_program_started"}),
               {"exemption.clocks_not_compared"}))
    cluster.oracle().Report(broken);
}

}  // namespace

void Cluster::CheckBounds() {
  const std::vector<GroupId> groups = GroupsInUse();
  for (auto& node : nodes_) {
    for (const GroupId group : groups) {
      replica::Replica* replica = ReplicaOf(*node, group);
      if (replica == nullptr) continue;
      CheckLastTime(replica->raft(), world_, *this);
      const std::string beyond = BeyondBounds(replica->held(), world_.rates().append_bytes_max);
      if (beyond.empty()) continue;
      oracle_.Report(
          checkers::Violation{"memory",
                              absl::StrCat("node ", node->id().value(), " holds, in group ",
                                           group.value(), ", ", beyond),
                              "cluster"});
      return;
    }
  }
}

}  // namespace lockstep::sim
