// For the handlers that a leader's duty runs. They are outside the log, so no hold covers them, and
// one that crashes would end each new leader.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_CRASH_GUARD_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_CRASH_GUARD_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/machine/apply_step.h"

namespace lockstep::machine {

// A replica's LeaderContext derives from this too.
class CrashGuard {
 public:
  virtual ~CrashGuard() = default;
  // As RunGuarded.
  virtual absl::Status Guard(Fiber& fiber, const Step& step, absl::FunctionRef<void()> handler) = 0;
};

// Runs the handler, which may suspend or throw. INTERNAL: it was not run, because this step, or
// several others of its handler, have crashed earlier processes of this member's program.
inline absl::Status RunGuarded(Fiber& fiber, LeaderContext& leader, const Step& step,
                               absl::FunctionRef<void()> handler) {
  if (auto* const guard = dynamic_cast<CrashGuard*>(&leader))
    return guard->Guard(fiber, step, handler);
  handler();
  return absl::OkStatus();
}

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_CRASH_GUARD_H_
