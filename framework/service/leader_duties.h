// What the leader of a typed service's group does besides answering.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_LEADER_DUTIES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_LEADER_DUTIES_H_

#include <cstdint>

#include "framework/service/command_runner.h"

namespace lockstep::service {

// Logs failed handlers, and drives timers, outboxes and backfills, until it is unwound.
void RunLeaderDuties(Fiber& fiber, machine::LeaderContext& replica, const RunContext& context,
                     CommandRunner& commands);

// Whether the handler of kFirstStart has run, and the other rows exist that a first command writes.
bool HasStarted(const Rows& own, const RunContext& context, uint32_t version);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_LEADER_DUTIES_H_
