#include "framework/node/freshest_state.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "framework/node/group_client.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/timeouts.h"

namespace lockstep::replica {
namespace {

// A sole voter with a full disk may be unable to commit the first entry of its term, and so to
// confirm a read. No other member can have acknowledged anything.
bool LacksOnlyUnwrittenEntry(const ReplicaStatus& status) {
  return status.no_space && status.role == raft::Role::kLeader &&
         status.configuration.voters.size() == 1 && status.configuration.outgoing.empty() &&
         status.applied == status.commit && status.applied.value() + 1 >= status.last_index.value();
}

}  // namespace

absl::Status AwaitFreshestState(Fiber& fiber, GroupClient& group, Duration election_timeout,
                                MonoTime deadline) {
  const MonoTime began = fiber.now();
  const Duration budget = deadline - began;
  bool is_disk_full = false;
  // The first wait outlasts an election. A follower may need the second to notice that its leader
  // has lost the quorum.
  for (const Duration wait : {std::min(3 * election_timeout, budget / 5 * 3), budget / 10 * 9}) {
    absl::Status caught_up = CatchUpWithOwnSide(fiber, group, began + wait);
    if (!absl::IsDeadlineExceeded(caught_up)) return caught_up;
    ASSIGN_OR_RETURN(const ReplicaStatus status, group.Status(fiber, fiber.now() + kLocalTimeout));
    if (status.leader == NodeId(0) || LacksOnlyUnwrittenEntry(status)) return absl::OkStatus();
    is_disk_full = status.no_space;
  }
  if (is_disk_full) {
    return absl::DeadlineExceededError(
        "this member's disk is full and it may lack acknowledged writes; ask another member, or "
        "free some space");
  }
  return absl::DeadlineExceededError(
      "this member has not caught up with its cluster and may lack acknowledged writes; try again, "
      "or ask another member");
}

}  // namespace lockstep::replica
