// Bases for wrappers that change a part of a state machine or of an entry, and pass the rest on.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_FORWARDING_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_FORWARDING_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "framework/machine/apply_step.h"
#include "framework/machine/state_machine.h"

namespace lockstep::machine {

// Borrows the entry.
class ForwardingContext : public ContextWithSteps {
 public:
  explicit ForwardingContext(ApplyContext& entry)
      : entry_(entry), steps_(dynamic_cast<ContextWithSteps*>(&entry)) {}

  StoreTransaction& store() override { return entry_.store(); }
  uint64_t index() const override { return entry_.index(); }
  uint64_t term() const override { return entry_.term(); }
  WallTime time() const override { return entry_.time(); }
  void Publish(std::string event) override { entry_.Publish(std::move(event)); }
  size_t result_bytes_max() const override { return entry_.result_bytes_max(); }
  bool is_awaited() const override { return entry_.is_awaited(); }
  void Answer(std::string answer) override { entry_.Answer(std::move(answer)); }
  uint32_t machine_version() const override { return entry_.machine_version(); }
  uint32_t protocol_version() const override { return entry_.protocol_version(); }
  WallTime settled_time() const override { return entry_.settled_time(); }
  std::optional<std::string> BeginStep(const Step& step) override {
    return steps_ != nullptr ? steps_->BeginStep(step) : std::nullopt;
  }
  void EndStep(bool has_thrown) override {
    if (steps_ != nullptr) steps_->EndStep(has_thrown);
  }
  void NoteNewType() override { machine::NoteNewType(entry_); }

 private:
  ApplyContext& entry_;
  ContextWithSteps* const steps_;  // null: no step is refused
};

// It does not pass PredictResult on, so that every result comes from Apply.
class ForwardingMachine : public StateMachine {
 public:
  explicit ForwardingMachine(std::unique_ptr<StateMachine> machine)
      : machine_(std::move(machine)) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    ApplyContext& context) override {
    return machine_->Apply(fiber, command, context);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const StoreView& view) override {
    return machine_->Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const StoreView& view) override {
    return machine_->Load(fiber, view);
  }
  void NoteTime(std::string_view request, std::string_view result, Duration took) override {
    machine_->NoteTime(request, result, took);
  }
  std::string DescribeCommand(std::string_view command) const override {
    return machine_->DescribeCommand(command);
  }
  absl::Status CheckInvariants(Fiber& fiber, const StoreView& view) override {
    return machine_->CheckInvariants(fiber, view);
  }
  void RunLeaderDuty(Fiber& fiber, LeaderContext& leader) override {
    machine_->RunLeaderDuty(fiber, leader);
  }
  uint32_t HighestMachineVersion() const override { return machine_->HighestMachineVersion(); }
  uint32_t MachineVersionNeeded(std::string_view command) const override {
    return machine_->MachineVersionNeeded(command);
  }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       ApplyContext& context) override {
    return machine_->MigrateToMachineVersion(fiber, version, context);
  }
  absl::Status TryMigration(Fiber& fiber, const StoreView& view, WallTime now,
                            MonoTime deadline) override {
    return machine_->TryMigration(fiber, view, now, deadline);
  }
  void SetTrace(runtime::Trace& trace) override { machine_->SetTrace(trace); }
  std::string DescribeApplied(Fiber& fiber, const StoreView& view,
                              const AppliedCommand& applied) override {
    return machine_->DescribeApplied(fiber, view, applied);
  }

 private:
  const std::unique_ptr<StateMachine> machine_;
};

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_FORWARDING_H_
