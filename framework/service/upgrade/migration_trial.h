// A trial runs the migrations of one group on a view, and drops what they write.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_MIGRATION_TRIAL_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_MIGRATION_TRIAL_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/service/handler_run.h"
#include "framework/service/upgrade/upgrade_pause.h"

namespace lockstep::service {

// A kTrialQuery. Its answer is an EncodeResult of the version that TryMigrations returns. An
// empty request tries nothing.
struct MigrationTrial final {
  uint32_t version = 0;        // to reach
  uint64_t attempt = 0;        // whose pause the group must have; 0: any state will do
  int64_t time_ns = 0;         // for a group without a pause
  bool assumes_pause = false;  // without an attempt: the migration will be applied in a pause
  uint32_t protocol = 0;       // the agreed version at which the migration will be applied
  bool is_rehearsal = false;   // the state may be stale
};

// Returns the version that one entry would reach, because a step waits for the long batched
// migrations of the step before. It runs one batch of each too. Throws StoreFailed, and may
// suspend. FAILED_PRECONDITION: a handler has failed. ABORTED: the pause has ended.
absl::StatusOr<uint32_t> TryMigrations(Fiber& fiber, const machine::StoreView& view,
                                       const RunContext& context, const MigrationTrial& trial);

UpgradeState ReadUpgradeState(const Rows& own, Handlers handlers, uint32_t version);
// REQUIRES: the state awaits a migration.
absl::Status AwaitedMigrationError(const UpgradeState& state);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_MIGRATION_TRIAL_H_
