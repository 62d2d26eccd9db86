// UpgradeRecovery: ends the pauses that a coordinator has left, and raises the slots that lag.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_RECOVERY_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_RECOVERY_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/service/service_groups.h"
#include "framework/service/upgrade/upgrade_pause.h"

namespace lockstep::service {

// These suspend. The read is linearizable. UNIMPLEMENTED: a member of release 0.5.0 has answered.
absl::StatusOr<UpgradeState> AskUpgradeState(Fiber& fiber, GroupLink& group, MonoTime deadline);
// Returns the group's pause after the step.
absl::StatusOr<UpgradePause> ProposeUpgradeStep(Fiber& fiber, GroupLink& group,
                                                const UpgradeStep& step, MonoTime deadline);
// Carries out in one group what the main group has decided, and leaves an open attempt alone. Any
// member may call it at any time.
absl::Status ConcludeUpgrade(Fiber& fiber, ServiceGroups& groups, uint32_t slot, MonoTime deadline);

// For the fibers of shard 0. Borrows the groups.
class UpgradeRecovery final {
 public:
  explicit UpgradeRecovery(ServiceGroups& groups) : groups_(groups) {}

  // Looks after the groups that this node leads.
  [[noreturn]] void Run(Fiber& fiber);
  void Examine(MonoTime now, std::vector<Condition>& found) const;

 private:
  // A group that is paused, or below the main group's version.
  struct Unsettled final {
    uint64_t attempt = 0;  // 0: it is not paused
    MonoTime since;
    MonoTime next_try;
  };

  // Returns whether the group needs work now.
  bool Look(Fiber& fiber, uint32_t slot, UpgradeState& main);
  absl::Status Recover(Fiber& fiber, uint32_t slot, const UpgradePause& main);

  ServiceGroups& groups_;
  std::map<uint32_t, Unsettled> unsettled_;  // by slot
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_UPGRADE_RECOVERY_H_
