// Runs a handler as a machine::Step, so that an operator can refuse it after it has crashed.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_STEP_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_STEP_H_

#include <optional>

#include "framework/machine/apply_step.h"
#include "framework/service/handler_failure.h"

namespace lockstep::service {

// Returns the failure of `run`. A refused step fails like a handler that throws.
template <typename Run>
std::optional<HandlerFailure> TryStep(machine::ApplyContext& entry, const machine::Step& step,
                                      const Run& run) {
  const machine::StepScope scope(entry, step);
  if (scope.refusal()) return HandlerFailure{*scope.refusal(), ""};
  return run();
}

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_HANDLER_STEP_H_
