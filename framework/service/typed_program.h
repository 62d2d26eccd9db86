// TypedProgram: what the deploy check needs of a typed service's state machine.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PROGRAM_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PROGRAM_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "framework/machine/changing_program.h"
#include "framework/service/command_runner.h"

namespace lockstep::service {

// A base of the typed machine.
class TypedProgram : public machine::ChangingProgram {
 public:
  std::string WriteManifest() const override;
  absl::StatusOr<std::vector<std::string>> CheckManifest(std::string_view earlier) const override;
  absl::Status CheckLoggedCommand(std::string_view command) const override;
  std::vector<std::string> DescribeBlindSpots(uint32_t protocol) const override;
  std::string DescribeGroup() const override { return GroupName(context().slot); }
  bool HasSlots() const override { return context().handlers.slots().count > 0; }
  std::string EncodeTypes() const override;
  std::optional<std::string> FindConflictWith(std::string_view types) const override;
  absl::Status FinishMigrations(Fiber& fiber, machine::GroupStore& rows,
                                ApplyCommand apply) override;
  std::string DescribeRefusedMigration() const override {
    return commands().last_failure().WithoutPlace();
  }
  std::string DescribeRunningRow() const override;
  absl::Status CheckRows(Fiber& fiber, const machine::StoreView& view) override;
  absl::StatusOr<std::vector<std::string>> FindUnusedCode(Fiber& fiber,
                                                          const machine::StoreView& view) override;

 private:
  virtual const RunContext& context() const = 0;
  virtual const CommandRunner& commands() const = 0;
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_TYPED_PROGRAM_H_
