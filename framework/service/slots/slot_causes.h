// What a command of one group of a service needs of the others, for a restore from the log archive.
//
// Each group has its own clock. So a cut at one time could keep the arrival of a letter and drop
// the command that sent it, or keep its deletion and drop its arrival.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_CAUSES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_CAUSES_H_

#include "absl/status/statusor.h"
#include "framework/members/envelope.h"
#include "framework/recovery/restored_groups.h"

namespace lockstep::service {

// For BackupOptions::has_causes. `main` is the id of the main group.
absl::StatusOr<bool> HasCausesInSlots(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                                      GroupId group, const replica::Envelope& envelope);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SLOTS_SLOT_CAUSES_H_
