// LoneLeader: a log without Raft, whose leader may lose proposals, answers and its view.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_LONE_LEADER_H_
#define LOCKSTEP_WORKLOADS_SERVICES_LONE_LEADER_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "framework/calls/call_format.h"
#include "framework/fiber/sync.h"
#include "framework/machine/state_machine.h"
#include "framework/runtime/environment.h"
#include "framework/service/service_format.h"
#include "framework/store/memory_store.h"
#include "lockstep/method.h"
#include "workloads/services/steps.h"

namespace lockstep::services {

// Borrows the environment and the dice.
class LoneLeader : public machine::LeaderContext, private machine::ApplyContext {
 public:
  LoneLeader(runtime::Environment& environment, Dice& dice,
             std::unique_ptr<machine::StateMachine> machine)
      : environment_(environment), dice_(dice), machine_(std::move(machine)) {}

  void Elect() {
    duties_.reset();
    ++term_;
    duties_.emplace(environment_.scheduler).Spawn("duties", [this](Fiber& own) {
      machine_->RunLeaderDuty(own, *this);
    });
  }

  void Edit(Fiber& fiber, absl::FunctionRef<void(machine::StoreTransaction&)> change) {
    applying_.Acquire(fiber);
    open_ = rows_->Begin();
    change(*open_);
    CHECK_OK(rows_->Commit(fiber, std::exchange(open_, nullptr)));
    ++applied_;
    applying_.Release();
    changed_.WakeAll();
  }
  std::string Apply(Fiber& fiber, const std::string& command) {
    std::string result;
    Edit(fiber, [&](machine::StoreTransaction&) {
      result = machine_->Apply(fiber, command, *this).value();
    });
    return result;
  }
  void Upgrade(Fiber& fiber) {
    Edit(fiber, [&](machine::StoreTransaction& rows) {
      rows.Put(machine::Column::kSystem, machine::kMachineVersionKey, absl::StrCat(++version_));
      CHECK_OK(machine_->MigrateToMachineVersion(fiber, version_, *this));
    });
  }
  absl::Status Examine(Fiber& fiber) {
    return machine_
        ->Query(fiber, internal::EncodeRequest(service::kMismatchQuery, ""), *rows_->Snapshot())
        .status();
  }

  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command, MonoTime) override {
    ++proposals[std::string(service::SplitRequest(command).method)];
    const bool fails = Fails();
    const auto result = std::make_shared<std::optional<std::string>>();
    const Duration delay = Milliseconds(fails ? dice_.Pick({1, 300}) : 1);
    // An entry outlives its leader.
    if (!fails || dice_.OneIn(2)) {
      entries_.Spawn("entry", [=, this](Fiber& own) {
        own.SleepFor(delay);
        *result = Apply(own, command);
      });
    }
    if (fails) return absl::UnavailableError("injected");
    while (!*result) changed_.Wait(fiber);
    return **result;
  }
  runtime::Environment& environment() override { return environment_; }
  uint64_t term() const override { return term_; }
  absl::Status CatchUp(Fiber&, MonoTime) override { return View().status(); }
  absl::StatusOr<std::unique_ptr<machine::StoreView>> View() override {
    if (Fails()) return absl::UnavailableError("injected");
    return rows_->Snapshot();
  }
  uint64_t applied_index() const override { return applied_; }
  bool AwaitApplied(Fiber& fiber, uint64_t index, MonoTime deadline) override {
    while (applied_ < index && changed_.Wait(fiber, deadline)) {
    }
    return applied_ >= index;
  }
  uint32_t machine_version() const override { return version_; }

  bool is_flaky = false;
  uint64_t faults = 0;
  std::map<std::string, uint64_t, std::less<>> proposals;  // by command

 private:
  bool Fails() { return is_flaky && dice_.OneIn(4) && ++faults > 0; }
  machine::StoreTransaction& store() override { return *open_; }
  uint64_t index() const override { return applied_ + 1; }
  WallTime time() const override { return environment_.clock.Wall(); }
  void Publish(std::string /*event*/) override {}

  runtime::Environment& environment_;
  Dice& dice_;
  const std::unique_ptr<machine::StateMachine> machine_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  std::unique_ptr<machine::StoreTransaction> open_;
  uint64_t applied_ = 0;
  uint64_t term_ = 0;
  uint32_t version_ = 1;
  fiber::Semaphore applying_{1};
  fiber::WaitQueue changed_;
  fiber::Scope entries_{environment_.scheduler};
  std::optional<fiber::Scope> duties_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_LONE_LEADER_H_
