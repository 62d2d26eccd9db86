#include "sim/scenario/observed_machine.h"

#include <utility>

namespace lockstep::sim {
namespace {

class ObservedLeader final : public machine::LeaderContext, private runtime::Trace {
 public:
  ObservedLeader(machine::LeaderContext& leader, AnswerModel& model)
      : leader_(leader), model_(model) {}

  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                      MonoTime deadline) override {
    model_.OnOwnProposal(command);
    return leader_.Propose(fiber, std::move(command), deadline);
  }

  runtime::Environment& environment() override { return environment_; }
  uint64_t term() const override { return leader_.term(); }
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline) override {
    return leader_.CatchUp(fiber, deadline);
  }
  absl::StatusOr<std::unique_ptr<machine::StoreView>> View() override { return leader_.View(); }
  uint64_t applied_index() const override { return leader_.applied_index(); }
  bool AwaitApplied(Fiber& fiber, uint64_t index, MonoTime deadline) override {
    return leader_.AwaitApplied(fiber, index, deadline);
  }

 private:
  bool enabled(runtime::TraceLevel level) const override { return own_.trace.enabled(level); }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override {
    own_.trace.Emit(level, name, fields);
    if (fields.empty()) return;
    if (const auto* error = std::get_if<std::string_view>(&fields[0].value)) {
      if (name == "timer.failed") model_.OnTimerFailed(*error);
      if (name == "handler.failed") model_.OnHandlerFailed(*error);
    }
  }

  machine::LeaderContext& leader_;
  AnswerModel& model_;
  runtime::Environment& own_ = leader_.environment();
  runtime::Environment environment_{own_.node,    own_.shard,        own_.scheduler, own_.clock,
                                    own_.random,  own_.network,      own_.disk,      own_.offload,
                                    own_.mailbox, own_.fault_points, *this};
};

class ObservedMachine final : public machine::StateMachine {
 public:
  ObservedMachine(std::unique_ptr<machine::StateMachine> machine, AnswerModel& model)
      : machine_(std::move(machine)), model_(model) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    absl::StatusOr<std::string> result = machine_->Apply(fiber, command, context);
    if (result.ok()) model_.OnApplied(command, *result, context);
    return result;
  }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    absl::Status status = machine_->MigrateToMachineVersion(fiber, version, context);
    if (status.ok()) model_.OnMigrated(version, context);
    return status;
  }
  absl::Status TryMigration(Fiber& fiber, const machine::StoreView& view, WallTime now,
                            MonoTime deadline) override {
    return machine_->TryMigration(fiber, view, now, deadline);
  }
  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    ObservedLeader observed(leader, model_);
    machine_->RunLeaderDuty(fiber, observed);
  }

  std::string DescribeCommand(std::string_view command) const override {
    return machine_->DescribeCommand(command);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return machine_->Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    return machine_->Load(fiber, view);
  }
  void NoteTime(std::string_view request, std::string_view result, Duration took) override {
    machine_->NoteTime(request, result, took);
  }
  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override {
    return machine_->CheckInvariants(fiber, view);
  }
  uint32_t HighestMachineVersion() const override { return machine_->HighestMachineVersion(); }
  uint32_t MachineVersionNeeded(std::string_view command) const override {
    return machine_->MachineVersionNeeded(command);
  }

 private:
  const std::unique_ptr<machine::StateMachine> machine_;
  AnswerModel& model_;
};

}  // namespace

std::unique_ptr<machine::StateMachine> ObserveMachine(
    std::unique_ptr<machine::StateMachine> machine, AnswerModel& model) {
  return std::make_unique<ObservedMachine>(std::move(machine), model);
}

}  // namespace lockstep::sim
