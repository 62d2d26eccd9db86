// Members that --force-new-cluster has removed, and that return with a release before 0.6.0. They
// cannot give way, so only their exit keeps both sides from taking writes (docs/decisions/0132).
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_OLDER_MEMBERS_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_OLDER_MEMBERS_H_

#include <string_view>

#include "framework/node/peers/node_members.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

bool IsOlderFormerMember(const NodeMembers& members, const wire::Hello& hello);

// Whether to end such members of the cluster `origin`. `own_report`: this node's HistoryReport.
// Suspends.
bool MustEndOlderMembers(Fiber& fiber, runtime::Network& network, std::string_view own_report,
                         ClusterId origin);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_OLDER_MEMBERS_H_
