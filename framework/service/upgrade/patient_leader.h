// PatientLeader: proposes a duty's command again if the group could not apply it yet.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_PATIENT_LEADER_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_PATIENT_LEADER_H_

#include <cstdint>
#include <memory>
#include <string>

#include "framework/machine/crash_guard.h"
#include "framework/machine/state_machine.h"

namespace lockstep::service {

// The result of an outbox's outcomes if an answer handler was postponed. That outcome and the later
// ones were not applied.
inline constexpr char kAnswerMustWait[] = "wait";

// Borrows the leader.
class PatientLeader final : public machine::LeaderContext, public machine::CrashGuard {
 public:
  explicit PatientLeader(machine::LeaderContext& leader) : leader_(leader) {}

  // UNAVAILABLE also if the command still has to wait at the deadline.
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                      MonoTime deadline) override;

  bool IsTimeAhead() override { return leader_.IsTimeAhead(); }
  runtime::Environment& environment() override { return leader_.environment(); }
  uint64_t term() const override { return leader_.term(); }
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline) override {
    return leader_.CatchUp(fiber, deadline);
  }
  absl::StatusOr<std::unique_ptr<machine::StoreView>> View() override { return leader_.View(); }
  uint64_t applied_index() const override { return leader_.applied_index(); }
  bool AwaitApplied(Fiber& fiber, uint64_t index, MonoTime deadline) override {
    return leader_.AwaitApplied(fiber, index, deadline);
  }
  absl::Status Guard(Fiber& fiber, const machine::Step& step,
                     absl::FunctionRef<void()> handler) override {
    return machine::RunGuarded(fiber, leader_, step, handler);
  }

 private:
  absl::Status AwaitEndOfPause(Fiber& fiber, MonoTime deadline);

  machine::LeaderContext& leader_;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UPGRADE_PATIENT_LEADER_H_
