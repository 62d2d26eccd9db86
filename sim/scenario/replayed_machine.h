// ReplayedMachine: a state machine on a store in memory, without faults, batches or restarts.
#ifndef LOCKSTEP_SIM_SCENARIO_REPLAYED_MACHINE_H_
#define LOCKSTEP_SIM_SCENARIO_REPLAYED_MACHINE_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/machine/state_machine.h"
#include "framework/store/memory_store.h"

namespace lockstep::sim {

// The machine runs on a scheduler of its own, so no call suspends or adds an event to the run. An
// exception of the machine becomes the status UNKNOWN.
class ReplayedMachine final {
 public:
  struct Outcome final {
    std::string result;
    std::optional<std::string> answer;                       // of ApplyContext::Answer
    std::vector<machine::AppliedCommand::Change> changes{};  // only after RecordChanges
  };

  ReplayedMachine(std::unique_ptr<machine::StateMachine> machine, size_t stack_bytes);

  // Call it first.
  absl::Status Load();
  // `entry` is a replica's context, which supplies index, term, time and version.
  absl::StatusOr<Outcome> Apply(std::string_view command, const machine::ApplyContext& entry);
  absl::Status Migrate(uint32_t version, const machine::ApplyContext& entry);
  absl::StatusOr<std::string> Query(std::string_view request);
  // For a machine that keeps no rows in memory, `view` may be an earlier Snapshot.
  absl::StatusOr<std::string> Query(std::string_view request, const machine::StoreView& view);
  std::unique_ptr<machine::StoreView> Snapshot() { return rows_->Snapshot(); }
  // A copy of the state to write to. Destroy it before the next Apply, Migrate or Scratch.
  std::unique_ptr<machine::StoreTransaction> Scratch() { return rows_->Begin(); }
  absl::Status CheckInvariants();
  absl::Status Read(absl::FunctionRef<void(Fiber&, const machine::StoreView&)> read);
  // Keeps the state. Call Load next.
  void Replace(std::unique_ptr<machine::StateMachine> machine) { machine_ = std::move(machine); }
  void RecordChanges() { records_changes_ = true; }

  const machine::StateMachine& machine() const { return *machine_; }

 private:
  absl::Status RunToEnd(absl::FunctionRef<absl::Status(Fiber&)> work);

  fiber::Scheduler scheduler_;
  store::MemoryStore store_;
  std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  std::unique_ptr<machine::StateMachine> machine_;
  bool records_changes_ = false;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_REPLAYED_MACHINE_H_
