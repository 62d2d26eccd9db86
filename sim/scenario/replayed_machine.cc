#include "sim/scenario/replayed_machine.h"

#include <exception>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/recovery/recording_context.h"

namespace lockstep::sim {
namespace {

class ReplayContext final : public machine::ApplyContext {
 public:
  ReplayContext(const machine::ApplyContext& entry, machine::StoreTransaction& store)
      : entry_(entry), store_(store) {}

  machine::StoreTransaction& store() override { return store_; }
  uint64_t index() const override { return entry_.index(); }
  uint64_t term() const override { return entry_.term(); }
  WallTime time() const override { return entry_.time(); }
  WallTime settled_time() const override { return entry_.settled_time(); }
  uint32_t machine_version() const override { return entry_.machine_version(); }
  uint32_t protocol_version() const override { return entry_.protocol_version(); }
  size_t result_bytes_max() const override { return entry_.result_bytes_max(); }
  void Publish(std::string /*event*/) override {}
  bool is_awaited() const override { return true; }
  void Answer(std::string answer) override { answer_ = std::move(answer); }

  std::optional<std::string> TakeAnswer() { return std::move(answer_); }

 private:
  const machine::ApplyContext& entry_;
  machine::StoreTransaction& store_;
  std::optional<std::string> answer_;
};

}  // namespace

ReplayedMachine::ReplayedMachine(std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes)
    : scheduler_({stack_bytes}, nullptr), machine_(std::move(machine)) {}

absl::Status ReplayedMachine::Load() {
  return RunToEnd([&](Fiber& fiber) { return machine_->Load(fiber, *rows_->Snapshot()); });
}

absl::StatusOr<ReplayedMachine::Outcome> ReplayedMachine::Apply(
    std::string_view command, const machine::ApplyContext& entry) {
  Outcome outcome;
  const auto apply = [&](Fiber& fiber) -> absl::Status {
    auto transaction = rows_->Begin();
    ReplayContext context(entry, *transaction);
    replica::RecordingContext recording(fiber, context);
    ASSIGN_OR_RETURN(outcome.result, records_changes_ ? machine_->Apply(fiber, command, recording)
                                                      : machine_->Apply(fiber, command, context));
    outcome.changes = recording.Changes();
    outcome.answer = context.TakeAnswer();
    return rows_->Commit(fiber, std::move(transaction));
  };
  RETURN_IF_ERROR(RunToEnd(apply));
  return outcome;
}

absl::Status ReplayedMachine::Migrate(uint32_t version, const machine::ApplyContext& entry) {
  return RunToEnd([&](Fiber& fiber) -> absl::Status {
    auto transaction = rows_->Begin();
    transaction->Put(machine::Column::kSystem, machine::kMachineVersionKey, absl::StrCat(version));
    ReplayContext context(entry, *transaction);
    RETURN_IF_ERROR(machine_->MigrateToMachineVersion(fiber, version, context));
    return rows_->Commit(fiber, std::move(transaction));
  });
}

absl::StatusOr<std::string> ReplayedMachine::Query(std::string_view request) {
  return Query(request, *Snapshot());
}

absl::StatusOr<std::string> ReplayedMachine::Query(std::string_view request,
                                                   const machine::StoreView& view) {
  absl::StatusOr<std::string> answer;
  RETURN_IF_ERROR(RunToEnd([&](Fiber& fiber) {
    answer = machine_->Query(fiber, request, view);
    return answer.status();
  }));
  return answer;
}

absl::Status ReplayedMachine::CheckInvariants() {
  return RunToEnd(
      [&](Fiber& fiber) { return machine_->CheckInvariants(fiber, *rows_->Snapshot()); });
}

absl::Status ReplayedMachine::Read(
    absl::FunctionRef<void(Fiber&, const machine::StoreView&)> read) {
  return RunToEnd([&](Fiber& fiber) {
    read(fiber, *rows_->Snapshot());
    return absl::OkStatus();
  });
}

absl::Status ReplayedMachine::RunToEnd(absl::FunctionRef<absl::Status(Fiber&)> work) {
  // A mark counts only if a node reaches it.
  marks::Counts* const listener = marks::Listen(nullptr);
  absl::Status status = absl::DeadlineExceededError("the machine waits for another fiber");
  fiber::Scope scope(scheduler_);
  scope.Spawn("model", [&](Fiber& fiber) {
    try {
      status = work(fiber);
    } catch (const std::exception& error) {
      status = absl::UnknownError(error.what());
    }
  });
  scheduler_.RunReady();
  while (scope.size() > 0 && scheduler_.next_deadline() != kNoDeadline) {
    scheduler_.AdvanceTo(scheduler_.next_deadline());
    scheduler_.RunReady();
  }
  marks::Listen(listener);
  return status;
}

}  // namespace lockstep::sim
