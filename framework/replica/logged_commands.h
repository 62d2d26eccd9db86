// Lets a changed program look at the commands that its predecessor has logged.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_LOGGED_COMMANDS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_LOGGED_COMMANDS_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "framework/machine/state_machine.h"
#include "framework/raft/entry.h"

namespace lockstep::replica {

// Passes each command to ChangingProgram::CheckLoggedCommand and returns the first error, unless
// the group has a manifest. `agreed` is the protocol version of the state. Does not suspend.
absl::Status CheckLoggedCommands(const machine::StateMachine& machine, uint32_t agreed,
                                 const std::vector<raft::Entry>& log);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_LOGGED_COMMANDS_H_
