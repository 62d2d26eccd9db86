// Calls between members about a restart. framework/diagnostics/restart_module.h serves them.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_RESTART_CALLS_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_RESTART_CALLS_H_

#include <string>

#include "framework/node/peers/node_calls.h"

namespace lockstep::replica {

// A request of kDiagnoseMethod: the member rehearses a restart before it reports.
inline constexpr char kRehearseRestart[] = "restart";

// Whether the peer, of whatever release, answers within a second on the open connections. Suspends.
bool IsAnswering(Fiber& fiber, NodeCalls& calls, NodeId peer);

// Has `node`, which may be this one, rehearse a restart, and returns why it would not come back.
// Empty also if it does not answer or cannot rehearse. Suspends.
std::string AskToRehearse(Fiber& fiber, NodeCalls& calls, NodeId node, MonoTime deadline);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_RESTART_CALLS_H_
