// Runs a restore for its verdict alone.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_TRIAL_RESTORE_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_TRIAL_RESTORE_H_

#include "framework/recovery/directory_builder.h"

namespace lockstep::replica {

// Fills a temporary store beside the member's data, and deletes it again. Returns the error of
// `fill`. RESOURCE_EXHAUSTED: the disk is full. Suspends.
absl::Status FillTemporaryStore(Fiber& fiber, runtime::Environment& environment,
                                const NodeOptions& options, const FillStores& fill);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_TRIAL_RESTORE_H_
