// Steps: the handlers that a state machine runs within one entry.
//
// If Apply crashes inside a step, an operator can refuse that step alone, and the rest of the entry
// is applied. Refusing the whole entry would not help a timer, because the leader proposes it
// again.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_APPLY_STEP_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_APPLY_STEP_H_

#include <exception>
#include <optional>
#include <string>
#include <string_view>

#include "framework/machine/state_machine.h"

namespace lockstep::machine {

// Replicas store checksums of these bytes, so they must stay the same in later releases.
struct Step final {
  // These two name the handler, as in "the timer" "expire". They are stored without encryption.
  std::string_view kind;
  std::string_view name{};
  // These two tell its calls apart.
  std::string_view input{};
  std::string_view caller{};
};

// The context of a replica, which knows the refused steps.
class ContextWithSteps : public ApplyContext {
 public:
  // Returns why the step must not run, if so. Borrows `step` until EndStep.
  virtual std::optional<std::string> BeginStep(const Step& step) = 0;
  virtual void EndStep(bool has_thrown) = 0;
  // The entry has written the first record of a type. Unless the replica records outcomes, nothing
  // else would stop a program with another type after a crash. So it then flushes the store.
  virtual void NoteNewType() = 0;
};

inline void NoteNewType(ApplyContext& context) {
  if (auto* const steps = dynamic_cast<ContextWithSteps*>(&context)) steps->NoteNewType();
}

// Marks its scope as a step. Steps do not nest. Borrows the strings of `step`.
class StepScope final {
 public:
  StepScope(ApplyContext& context, const Step& step)
      : context_(dynamic_cast<ContextWithSteps*>(&context)), step_(step) {
    if (context_ != nullptr) refusal_ = context_->BeginStep(step_);
  }
  StepScope(const StepScope&) = delete;
  StepScope& operator=(const StepScope&) = delete;
  ~StepScope() {
    if (context_ != nullptr) context_->EndStep(std::uncaught_exceptions() > 0);
  }

  // If set, the handler must fail with this message, and must not run. All replicas agree on it.
  const std::optional<std::string>& refusal() const { return refusal_; }

 private:
  ContextWithSteps* const context_;
  const Step step_;
  std::optional<std::string> refusal_;
};

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_APPLY_STEP_H_
