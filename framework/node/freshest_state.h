// For reads that must hold every acknowledged write, but also serve an operator who has lost the
// quorum. Even the leader has to catch up: a follower may acknowledge a write before it does.
#ifndef LOCKSTEP_FRAMEWORK_NODE_FRESHEST_STATE_H_
#define LOCKSTEP_FRAMEWORK_NODE_FRESHEST_STATE_H_

#include "absl/status/status.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::replica {

class GroupClient;

// Catches up as for a linearizable read. Also returns OK, well before the deadline, if the member
// has no quorum: its own state is then the best there is. DEADLINE_EXCEEDED: the member has a
// leader, but lags behind it. Suspends.
absl::Status AwaitFreshestState(Fiber& fiber, GroupClient& group, Duration election_timeout,
                                MonoTime deadline);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_FRESHEST_STATE_H_
