// For --check-restart: whether this program could go on from the member's logs and stores.
#ifndef LOCKSTEP_SERVER_RESTART_DATA_CHECK_H_
#define LOCKSTEP_SERVER_RESTART_DATA_CHECK_H_

#include <map>
#include <memory>

#include "server/restart/check_restart.h"

namespace lockstep::server {

// What the program would run in the groups that every member has.
using GroupMachines = std::map<GroupId, std::unique_ptr<machine::StateMachine>>;

// Reads the data, and compares it and the machines with what the running members report. Suspends.
void CheckData(Fiber& fiber, runtime::Offload& offload, runtime::Network& peers,
               const ServePlan& plan, const replica::MemberList& list,
               const GroupMachines& machines, RestartVerdict& verdict);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_DATA_CHECK_H_
