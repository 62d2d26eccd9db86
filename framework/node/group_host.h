// GroupHost: how a service opens more groups, and ports for them, while its node runs.
#ifndef LOCKSTEP_FRAMEWORK_NODE_GROUP_HOST_H_
#define LOCKSTEP_FRAMEWORK_NODE_GROUP_HOST_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/fiber/scheduler.h"
#include "framework/machine/state_machine.h"
#include "framework/replica/leader_office.h"
#include "framework/replica/placement.h"
#include "framework/replica/replica_ids.h"

namespace lockstep::replica {

class GroupClient;
struct NodeOptions;

// A group that is opened at run time. All nodes must be given the same, and an id is never used for
// another group. Its members follow those of the node's first group, which drops a removed member
// only after the service has called Replica::Release.
struct HostedGroup final {
  GroupId group;               // below 2^31
  std::vector<NodeId> voters;  // with which it begins; sorted
  std::string spec;            // for NodeOptions::describe_hosted; a kilobyte or two at most

  bool operator==(const HostedGroup&) const = default;
};

// What runs in a hosted group.
struct HostedService final {
  std::unique_ptr<machine::StateMachine> machine;
  // Null, or what the leader answers to Replica::AskLeader.
  std::shared_ptr<LeaderOffice> office{};
  // For a partition: the group whose office is its clock. Its entries get their time from there,
  // and its rows have a local prefix (framework/replica/row_segments.h). Excludes `office`.
  std::optional<GroupId> clock{};
  // Whether the group falls silent while it is idle.
  bool quiesces = false;
  ReplicaIds ids{};
  // Whether it keeps a removed member as a learner until Replica::Release, like the first group.
  bool keeps_removed = false;
  // Null: the group is on all members. Otherwise it returns a placement that is no older than the
  // call. It runs on the group's shard, gets a client of the group, and may suspend. The service
  // opens the group where it is placed, and passes each change to Replica::SetPlacement.
  std::function<absl::StatusOr<Placement>(Fiber&, const GroupClient&, MonoTime deadline)>
      newest_placement{};
  // The state machine version at which the group begins. 0: that of NodeOptions.
  uint32_t initial_machine_version = 0;
  // `machine` is of the first group's kind, and the group begins at that group's version.
  bool has_main_machine = false;
};

// Belongs to shard 0 of a node, and is used on its thread.
class GroupHost {
 public:
  virtual ~GroupHost() = default;

  // Has the groups opened soon, each on its shard, and again after every restart. Those that are
  // open already stay as they are. Does not suspend. REQUIRES: the members have agreed on
  // wire::kHostedGroupsVersion.
  virtual void Open(const std::vector<HostedGroup>& groups) = 0;

  // Serves clients of `options.group` as if it were the first group of a node with these options:
  // client ports, pages, metrics and upkeep. TLS is the node's. Suspends until the node stops (OK).
  // Unwinding closes the ports. Other statuses: a port could not be opened.
  virtual absl::Status Serve(Fiber& fiber, const NodeOptions& options) = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_GROUP_HOST_H_
