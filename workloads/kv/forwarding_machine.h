// ForwardingMachine: a state machine that has another one do its work. Who watches a machine, or
// has it do something else, derives from this and replaces a method.
#ifndef LOCKSTEP_WORKLOADS_KV_FORWARDING_MACHINE_H_
#define LOCKSTEP_WORKLOADS_KV_FORWARDING_MACHINE_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "framework/machine/state_machine.h"

namespace lockstep::kv {

class ForwardingMachine : public machine::StateMachine {
 public:
  explicit ForwardingMachine(std::unique_ptr<machine::StateMachine> machine)
      : machine_(std::move(machine)) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    return machine_->Apply(fiber, command, context);
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return machine_->Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    return machine_->Load(fiber, view);
  }
  std::optional<std::string> PredictResult(std::string_view command,
                                           const machine::Backlog& backlog) override {
    return machine_->PredictResult(command, backlog);
  }
  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    machine_->RunLeaderDuty(fiber, leader);
  }
  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override {
    return machine_->CheckInvariants(fiber, view);
  }
  uint32_t HighestMachineVersion() const override { return machine_->HighestMachineVersion(); }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    return machine_->MigrateToMachineVersion(fiber, version, context);
  }

 private:
  const std::unique_ptr<machine::StateMachine> machine_;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_FORWARDING_MACHINE_H_
