// The leader of the system group asks the voters for their wall clocks, through rows of that group.
// Stamps never go back, so one wrong clock must not be enough to move them forward.
#ifndef LOCKSTEP_KV_CLUSTER_CLOCK_POLL_H_
#define LOCKSTEP_KV_CLUSTER_CLOCK_POLL_H_

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/node/group_client.h"
#include "framework/replica/replica.h"
#include "framework/runtime/environment.h"

namespace lockstep::system {

// Returns a time that the wall clocks of a majority of the voters have reached. Returns as soon as
// that is `wanted` or all voters have answered, and otherwise after a second; the time is 0 if no
// majority answered. Suspends.
absl::StatusOr<WallTime> PollClocks(Fiber& fiber, replica::Replica& leader, WallTime wanted);

// Runs on every node. Suspends until it is unwound.
[[noreturn]] void AnswerClockPolls(Fiber& fiber, replica::GroupClient& system,
                                   runtime::Environment& environment);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_CLOCK_POLL_H_
