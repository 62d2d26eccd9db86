// TextMachine: appends each command to a text and answers the text.
#ifndef LOCKSTEP_TESTS_FRAMEWORK_REPLICA_TEXT_MACHINE_H_
#define LOCKSTEP_TESTS_FRAMEWORK_REPLICA_TEXT_MACHINE_H_

#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/machine/state_machine.h"

namespace lockstep::replica {

class TextMachine final : public machine::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    fiber.Yield();
    ASSIGN_OR_RETURN(const std::string text, Query(fiber, "", context.store()));
    std::string longer = text + std::string(command);
    context.store().Put(machine::Column::kPrimary, "text", longer);
    context.Publish(absl::StrCat(context.index(), ":", std::string(command)));
    return longer;
  }
  // The text, whatever is asked.
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view,
                                    const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const auto text, view.Get(fiber, machine::Column::kPrimary, "text"));
    return text.value_or("");
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override {
    ++loads;
    return absl::OkStatus();
  }
  int loads = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_TESTS_FRAMEWORK_REPLICA_TEXT_MACHINE_H_
