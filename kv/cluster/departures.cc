#include "kv/cluster/departures.h"

#include <algorithm>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/raft/configuration.h"
#include "kv/partitions/proto/partition.pb.h"

namespace lockstep::system {
namespace {

constexpr Duration kDepartureLookPause = Milliseconds(100);
constexpr Duration kDepartureTimeout = Seconds(2);

// Removed members that the group keeps as learners, if this node leads it.
absl::StatusOr<std::vector<NodeId>> Departing(Fiber& fiber, replica::GroupClient& group) {
  return group.Ask(fiber, fiber.now() + kDepartureTimeout, [](Fiber&, replica::Replica& replica) {
    std::vector<NodeId> nodes;
    if (replica.raft().role() != raft::Role::kLeader) return nodes;
    for (const NodeId node : replica.raft().configuration().learners) {
      if (replica.members()->FindRemoved(node) != nullptr) nodes.push_back(node);
    }
    return nodes;
  });
}

// Drops from `nodes` who has a place in the group.
absl::Status KeepAbsent(Fiber& fiber, replica::GroupClient group, std::vector<NodeId>& nodes) {
  if (nodes.empty()) return absl::OkStatus();
  const MonoTime deadline = fiber.now() + kDepartureTimeout;
  const auto newest_members =
      [deadline](Fiber& serving, replica::Replica& replica) -> absl::StatusOr<std::vector<NodeId>> {
    RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
    return raft::Members(replica.status().configuration);
  };
  ASSIGN_OR_RETURN(const std::vector<NodeId> members, group.Ask(fiber, deadline, newest_members));
  for (const NodeId member : members) std::erase(nodes, member);
  return absl::OkStatus();
}

// Drops from `nodes` who has a place in a group of the catalog.
absl::Status KeepAbsentFromCatalog(Fiber& fiber, CatalogFollower& follower,
                                   ranges::Partitions& partitions, std::vector<NodeId>& nodes) {
  if (nodes.empty()) return absl::OkStatus();
  const auto check_catalog = [&]() -> absl::Status {
    const Catalog catalog = follower.catalog();
    for (const auto& [name, group] : catalog.keyspaces) {
      if (group != kSystemGroup)
        RETURN_IF_ERROR(KeepAbsent(fiber, follower.main().Of(group), nodes));
    }
    for (const ranges::Partition& one : catalog.PartitionsAndSpares()) {
      for (const NodeId node : catalog.layout.Of(one.group).placement.voters)
        std::erase(nodes, node);
      if (nodes.empty()) break;
      ASSIGN_OR_RETURN(const auto replica, partitions.Describe(fiber, one, ranges::kNewest,
                                                               fiber.now() + kDepartureTimeout));
      for (const uint64_t member : replica.members()) std::erase(nodes, NodeId(member));
    }
    return absl::OkStatus();
  };
  // First without a write, because a group may take long.
  RETURN_IF_ERROR(check_catalog());
  if (nodes.empty()) return absl::OkStatus();
  // New groups begin with the voters of the system group. After this change, which changes nothing,
  // one that was planned with the old voters is in the catalog or is planned again.
  RETURN_IF_ERROR(
      follower.Change(fiber, fiber.now() + kDepartureTimeout,
                      [](const auto&, const auto&, auto&) { return absl::OkStatus(); }));
  return check_catalog();
}

absl::Status ReleaseOnce(Fiber& fiber, CatalogFollower& follower, ranges::Partitions& partitions,
                         replica::GroupClient& group) {
  ASSIGN_OR_RETURN(std::vector<NodeId> nodes, Departing(fiber, group));
  if (group.group() != kSystemGroup) RETURN_IF_ERROR(KeepAbsent(fiber, follower.system(), nodes));
  const auto is_lost = [&](NodeId node) { return follower.catalog().IsLost(node); };
  if (std::ranges::any_of(nodes, is_lost)) {
    std::erase_if(nodes, std::not_fn(is_lost));
  } else {
    RETURN_IF_ERROR(KeepAbsentFromCatalog(fiber, follower, partitions, nodes));
  }
  for (const NodeId node : nodes) {
    const auto release = [node](Fiber&, replica::Replica& replica) {
      replica.Release(node);
      return absl::OkStatus();
    };
    RETURN_IF_ERROR(group.Ask(fiber, fiber.now() + kDepartureTimeout, release));
  }
  return absl::OkStatus();
}

}  // namespace

void ReleaseRemovedMembers(Fiber& fiber, CatalogFollower& follower,
                           ranges::Partitions& partitions) {
  for (;;) {
    // A group without a leader has its own signs: lockstep admin cluster status, and the metrics.
    ReleaseOnce(fiber, follower, partitions, follower.system()).IgnoreError();
    ReleaseOnce(fiber, follower, partitions, follower.main()).IgnoreError();
    fiber.SleepFor(kDepartureLookPause);
  }
}

}  // namespace lockstep::system
