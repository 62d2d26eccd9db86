// The steps of a start that depend on the other members, without the effects.
#ifndef LOCKSTEP_SERVER_RESTART_PEER_REHEARSAL_H_
#define LOCKSTEP_SERVER_RESTART_PEER_REHEARSAL_H_

#include <vector>

#include "framework/diagnostics/restart_module.h"
#include "server/serve.h"

namespace lockstep::server {

// Appends an obstacle if the member would listen where its peers do not dial. REQUIRES: its running
// process is what they reach now. Blocks.
void CheckStaysReachableBlocking(const replica::NodeConfig& config, const replica::MemberList& list,
                                 std::vector<diagnostics::Obstacle>& obstacles);

// The same for an advertised client URL at which the running process listens. Blocks.
void CheckStaysServingBlocking(const replica::NodeConfig& running, const replica::NodeConfig& next,
                               std::vector<diagnostics::Obstacle>& obstacles);

// Appends an obstacle if a start would refuse the plan's --force-new-cluster. Suspends.
void CheckForcedStart(Fiber& fiber, runtime::Offload& offload, runtime::Network& peers,
                      const ServePlan& plan, const replica::MemberList& list,
                      std::vector<diagnostics::Obstacle>& obstacles);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_PEER_REHEARSAL_H_
