// LayoutChange: starts moves, splits and merges, for the planner and for operators.
#ifndef LOCKSTEP_KV_CLUSTER_PLACEMENT_LAYOUT_CHANGE_H_
#define LOCKSTEP_KV_CLUSTER_PLACEMENT_LAYOUT_CHANGE_H_

#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/cluster/catalog_follower.h"

namespace lockstep::system {

// Spares included. Every node parses the whole catalog at each change.
inline constexpr size_t kPartitionGroupsMax = 1024;

// FAILED_PRECONDITION: the members have not agreed on the protocol for remote partitions. Suspends.
absl::Status CheckCanPlace(Fiber& fiber, CatalogFollower& follower);
// The same for an operator's request. It catches up before it refuses, because a follower may
// apply `upgrade finish` after the leader.
absl::Status AwaitCanPlace(Fiber& fiber, CatalogFollower& follower, MonoTime deadline);

// Collects the rows of one change of the catalog. FAILED_PRECONDITION says why a step cannot start,
// and leaves the change as it was.
class LayoutChange final {
 public:
  // Borrowed.
  struct Parts final {
    const Catalog& catalog;
    const replica::MemberList& members;  // no older than the catalog
    const std::vector<NodeId>& voters;   // for a new group on all members
    ranges::Stamp now;                   // drawn after the catalog was read
    SystemChange& rows;
  };
  struct Target final {
    std::vector<NodeId> replicas;  // sorted; empty: all members
    NodeId leader;
  };

  explicit LayoutChange(const Parts& parts)
      : parts_(parts), next_group_(parts.catalog.NextGroup()) {}

  // Calls `plan`, again whenever the catalog has changed meanwhile. Errors as
  // CatalogFollower::Change. Suspends.
  static absl::Status Make(Fiber& fiber, CatalogFollower& follower, ranges::Partitions& partitions,
                           MonoTime deadline, absl::FunctionRef<absl::Status(LayoutChange&)> plan);

  // Replaces a move that is under way. An empty reason keeps the last one.
  absl::Status Move(GroupId group, const Target& target, const std::string& reason);
  // The keys from `key` on go to a spare or a new group.
  absl::Status Split(GroupId group, const std::string& key, const Target& target,
                     const std::string& reason);
  absl::Status Merge(GroupId group, GroupId into, const std::string& reason);

  const Catalog& catalog() const { return parts_.catalog; }
  const replica::MemberList& members() const { return parts_.members; }
  ranges::Stamp now() const { return parts_.now; }
  SystemChange& rows() const { return parts_.rows; }

 private:
  absl::Status CheckMembers(const std::vector<NodeId>& nodes) const;
  absl::Status CheckIdle(GroupId group) const;
  absl::StatusOr<GroupId> TakeSpare(GroupId parent, const Target& target,
                                    const std::string& reason);

  const Parts parts_;
  GroupId next_group_;
  std::set<GroupId> touched_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PLACEMENT_LAYOUT_CHANGE_H_
