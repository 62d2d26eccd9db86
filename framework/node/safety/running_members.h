// Finds out which members of a cluster run, by asking at their peer addresses.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_RUNNING_MEMBERS_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_RUNNING_MEMBERS_H_

#include <map>
#include <set>

#include "framework/members/member_list.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

// Returns the answers that arrive within a second. Suspends.
std::map<runtime::Address, JoinInfo> AskForJoinInfos(Fiber& fiber, runtime::Network& network,
                                                     const std::set<runtime::Address>& addresses);

// The member `starting` counts as running without being asked. Suspends.
bool HasRunningMajority(Fiber& fiber, runtime::Network& network, const JoinInfo& cluster,
                        NodeId starting = NodeId());

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_RUNNING_MEMBERS_H_
