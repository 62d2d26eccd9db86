// Finds the log archive that a standby can follow in a target.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_PRIMARY_ARCHIVE_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_PRIMARY_ARCHIVE_H_

#include <string>
#include <vector>

#include "framework/backups/log/restore_plan.h"

namespace lockstep::backups {

// Plans a restore to the end of the one cluster that has archived among `names` and has not been
// handed over to a standby. Errors as RestorePlan::Make. Suspends.
absl::StatusOr<RestorePlan> PlanEndOfPrimary(Fiber& fiber, Target& target, const Key& key,
                                             std::vector<std::string> names);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_PRIMARY_ARCHIVE_H_
