// Rehearses a deploy on a copy of one group's state.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_REHEARSAL_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_REHEARSAL_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/ids.h"
#include "framework/machine/state_machine.h"

namespace lockstep::replica {

struct Rehearsed final {
  uint32_t first_version = 0;  // of the state before the rehearsal
  // What the program no longer needs for that state; see ChangingProgram::FindUnusedCode.
  std::vector<std::string> unused_code;
  std::vector<std::string> blind_spots;  // sentences about what could not be checked
};

// Starts the machine on the rows, upgrades them to its highest version, runs every migration to its
// end, and checks the result. This changes the rows. An error means that the deploy would fail, and
// names the cause. Suspends.
absl::StatusOr<Rehearsed> RehearseDeploy(Fiber& fiber, GroupId group, machine::GroupStore& rows,
                                         machine::StateMachine& machine);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_REHEARSAL_H_
