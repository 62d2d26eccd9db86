// LoneMachine: the state machine of one group of a typed service, on a store in memory.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_LONE_MACHINE_H_
#define LOCKSTEP_WORKLOADS_SERVICES_LONE_MACHINE_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "framework/machine/apply_step.h"
#include "framework/machine/state_machine.h"
#include "framework/runtime/trace.h"
#include "framework/store/memory_store.h"
#include "lockstep/service.h"
#include "workloads/services/steps.h"

namespace lockstep::services {

// Some calls first run on twins: new machines on a copy of the state, in which each read fails in
// turn, or one of the framework's rows is corrupt. A twin must fail or give the machine's answer.
// Otherwise the call returns INTERNAL.
class LoneMachine final : private machine::ContextWithSteps, private runtime::Trace {
 public:
  using Result = absl::StatusOr<std::string>;
  using Dump = std::map<std::pair<machine::Column, std::string>, std::string>;

  // Of the last entry.
  struct Position final {
    uint64_t index = 0;
    WallTime time{};
    uint32_t version = 1;
    uint32_t protocol = UINT32_MAX;
  };

  LoneMachine(Fiber& fiber, Dice& dice, uint32_t slot, size_t scan_bytes_max = SIZE_MAX)
      : fiber_(fiber), dice_(dice), slot_(slot), scan_bytes_max_(scan_bytes_max) {}

  // If the program refuses the state, the previous one goes on.
  absl::Status Start(std::shared_ptr<const Service> service);
  absl::Status TryStart(const Service& service);
  // As for a snapshot: another replica applies the command, and this machine loads the outcome.
  Result ApplyElsewhere(const std::string& command);
  Result Apply(const std::string& command);
  // An exception gives the result INTERNAL, as at a node.
  Result Query(const std::string& request);
  // To the next version. Returns whether the machine has agreed.
  absl::StatusOr<bool> Migrate();
  absl::Status TryMigration();
  absl::Status CheckInvariants();
  std::string Describe(const machine::AppliedCommand& applied);
  // As `lockstep entry skip` after a crash: refuses the steps with this input from now on.
  void Skip(std::string input) { skipped_ = std::move(input); }

  // All rows but those of Column::kSystem.
  Dump Rows();
  void Edit(absl::FunctionRef<void(machine::StoreTransaction&)> change);
  // What handlers have logged since the last call.
  std::string TakeLog() { return std::exchange(log_, ""); }
  Position& position() { return position_; }

 private:
  using Call = absl::FunctionRef<Result(machine::StateMachine&)>;

  std::unique_ptr<machine::StateMachine> Make(const Service& service) const;
  Result Run(machine::StateMachine& machine, uint64_t twins_one_in, Call call);
  Result RunOn(machine::StateMachine& machine, machine::StoreTransaction& rows, Call call);
  // Returns the result of the first twin that did not get as far as its failing read.
  Result FailEachRead(Call call);
  Result RunOnCorruptRow(Call call);

  machine::StoreTransaction& store() override { return *open_; }
  uint64_t index() const override { return position_.index; }
  // A machine that has never led takes 0 for its own term, so its handlers log.
  uint64_t term() const override { return 0; }
  WallTime time() const override { return position_.time; }
  void Publish(std::string /*event*/) override {}
  uint32_t machine_version() const override { return position_.version; }
  uint32_t protocol_version() const override { return position_.protocol; }
  std::optional<std::string> BeginStep(const machine::Step& step) override;
  void EndStep(bool /*has_thrown*/) override {}
  void NoteNewType() override {}
  bool enabled(runtime::TraceLevel /*level*/) const override { return true; }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override;

  Fiber& fiber_;
  Dice& dice_;
  const uint32_t slot_;
  const size_t scan_bytes_max_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  machine::StoreTransaction* open_ = nullptr;  // during a call
  std::shared_ptr<const Service> service_;
  std::unique_ptr<machine::StateMachine> machine_;
  Position position_;
  std::optional<std::string> skipped_;
  std::string log_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_LONE_MACHINE_H_
