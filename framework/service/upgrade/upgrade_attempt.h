// UpgradeAttempt: takes all groups to the version of this member's program, or leaves all at one.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_ATTEMPT_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_ATTEMPT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/service/service_format.h"
#include "framework/service/upgrade/migration_trial.h"
#include "framework/service/upgrade/upgrade_members.h"

namespace lockstep::service {

// For the fibers of shard 0. It needs no leadership, because a slow migration may cost that.
// Borrows the groups and the members.
class UpgradeAttempt final {
 public:
  // What the operator allows.
  struct Terms final {
    uint32_t protocol = 0;      // a new version of the service may need a higher one
    bool allows_steps = false;  // the cluster may stay at a version in between

    bool operator==(const Terms&) const = default;
  };

  UpgradeAttempt(ServiceGroups& groups, UpgradeMembers& members, Terms terms)
      : groups_(groups), members_(members), terms_(terms) {}

  // An error names the group, the cause and the version at which the cluster is. Suspends.
  absl::Status Run(Fiber& fiber);
  const Terms& terms() const { return terms_; }
  // Of the main group, as Run has last seen it.
  uint32_t version() const { return version_; }
  // Whether Run has found that no other member makes an attempt.
  bool has_begun() const { return has_begun_; }
  // For the operator: what Run is doing.
  const std::string& progress() const { return progress_; }

 private:
  using States = std::vector<UpgradeState>;  // by slot
  static constexpr Duration kShortestTimeout = Seconds(3);

  absl::Status RaiseInSteps(Fiber& fiber);
  // For a service without slots, while a member cannot speak kUpgradePauseVersion.
  absl::Status RaiseWithoutPause(Fiber& fiber);
  // Waits until no group is paused, and none is below the main group's version.
  absl::StatusOr<States> Settle(Fiber& fiber);
  absl::Status RaiseProtocolForLaggards(Fiber& fiber);
  absl::Status ExplainLag(Fiber& fiber, uint32_t slot, const UpgradeState& state);
  // Returns whether the next version can begin. Refuses to wait for an earlier upgrade's
  // migration, unless the operator allows steps.
  absl::StatusOr<bool> AreMigrationsOver(const States& states);
  // These two return the version that all groups reach.
  absl::StatusOr<uint32_t> Rehearse(Fiber& fiber, uint32_t protocol);
  absl::StatusOr<uint32_t> TryAll(Fiber& fiber, MigrationTrial trial, MonoTime deadline);
  absl::StatusOr<uint32_t> TryGroup(Fiber& fiber, uint32_t slot, const MigrationTrial& trial,
                                    MonoTime deadline);
  // Refuses a trial that has stopped short of the target, unless the operator allows that.
  absl::Status CheckReaches(uint32_t version) const;
  // Returns the time up to which all members hold their writes.
  absl::StatusOr<MonoTime> HoldWrites(Fiber& fiber);
  absl::Status RaiseProtocolAndCommit(Fiber& fiber, uint32_t version);
  absl::Status Commit(Fiber& fiber, uint32_t version);
  absl::Status PauseAndDecide(Fiber& fiber, uint64_t attempt, uint32_t version);
  absl::Status AwaitMembers(Fiber& fiber, MonoTime deadline);
  absl::Status PauseSlot(Fiber& fiber, uint32_t slot, uint64_t attempt, MonoTime deadline);
  absl::Status ProposeTypes(Fiber& fiber, uint32_t slot, MonoTime deadline);
  // Runs in the groups from `first` on, at the same time. Returns the first error, with its group.
  absl::Status InGroups(Fiber& fiber, uint32_t first,
                        absl::FunctionRef<absl::Status(Fiber&, uint32_t slot)> work);
  absl::Status OfGroup(uint32_t slot, const absl::Status& status) const;
  std::string Standing(Fiber& fiber) const;

  ServiceGroups& groups_;
  UpgradeMembers& members_;
  const Terms terms_;
  const uint32_t target_ = groups_.handlers().version();
  std::string progress_;
  // Of a step, and of a pause until its decision. It grows by what the rehearsal took.
  Duration timeout_ = kShortestTimeout;
  uint32_t first_version_ = 0;                        // of the main group; 0: not known yet
  uint32_t version_ = 0;                              // likewise, the latest
  uint32_t members_protocol_ = kUpgradePauseVersion;  // that all members must speak
  bool has_begun_ = false;
  bool is_deciding_ = false;  // version_ may have risen
  bool has_raised_protocol_ = false;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_ATTEMPT_H_
