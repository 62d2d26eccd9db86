// The operator's part in a switch to a standby (docs/decisions/0154-a-standby-is-a-restore.md).
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_PROMOTION_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_PROMOTION_H_

#include <cstdint>

#include "framework/backups/standby/switch_files.h"

namespace lockstep::backups {

// All methods suspend, and each can be repeated after a crash or an error.
class Switch final {
 public:
  // Borrows the first three.
  Switch(Target& target, const Key& key, runtime::Random& random, uint64_t history)
      : target_(target), key_(key), random_(random), history_(history) {}

  // Asks the primary's members to stop serving, or returns the standby's open request.
  // FAILED_PRECONDITION: a switch to another standby is open. Other errors as ReadEnd.
  absl::StatusOr<SwitchId> Request(Fiber& fiber, uint64_t standby, WallTime applied = {INT64_MAX});
  // Waits until all members have stopped and the archive has all their writes. DEADLINE_EXCEEDED
  // says what is missing. ABORTED: the request was cancelled.
  absl::StatusOr<Cut> AwaitEnd(Fiber& fiber, const SwitchId& id, MonoTime deadline);
  // The archive's end as it is, for a primary that is lost. It reads the segments after `applied`,
  // which the standby still needs. Errors as RestorePlan::Make.
  absl::StatusOr<Cut> ReadEnd(Fiber& fiber, WallTime applied = {INT64_MAX});
  // Lets the standby take over, and returns the cut that holds: an earlier call may have stored
  // another. ABORTED: a cancellation or another promotion came first. After other errors the
  // standby may take over or not.
  absl::StatusOr<Cut> Promote(Fiber& fiber, const SwitchId& id, const Cut& cut);
  // Lets the primary serve again. FAILED_PRECONDITION: it is too late. NOT_FOUND: no request is
  // open.
  absl::Status Cancel(Fiber& fiber);

 private:
  absl::Status CheckKey(Fiber& fiber, const SwitchId& request);

  Target& target_;
  const Key& key_;
  runtime::Random& random_;
  const uint64_t history_;
};

// Switch::Cancel for each cluster in the target that has an open request and is not handed over.
// NOT_FOUND: there is none. Suspends.
absl::Status CancelSwitches(Fiber& fiber, Target& target, const Key& key, runtime::Random& random);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_PROMOTION_H_
