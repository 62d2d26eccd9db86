// ScratchState: a copy of the model's state, on which a typed service runs without leaving a trace.
#ifndef LOCKSTEP_SIM_SCENARIO_SCRATCH_STATE_H_
#define LOCKSTEP_SIM_SCENARIO_SCRATCH_STATE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "framework/service/rows.h"
#include "sim/scenario/outcome_tally.h"
#include "sim/scenario/service_model.h"

namespace lockstep::sim {

// Each step judges the handlers and CheckInvariants. After a failure, steps do nothing. The model
// must not change while this object lives.
class ScratchState final {
 public:
  struct Failure final {
    const char* oracle;
    std::string message;
    uint32_t slot = 0;
    std::string request;
    ReplayedMachine::Outcome outcome{};
    WallTime time{};
  };

  // The steps run in `slot`, whose next entry is `next`. Inbox messages reach the other slots.
  ScratchState(Fiber& fiber, ServiceModel& model, OutcomeTally& tally, uint32_t slot,
               const EntryFacts& next);
  ~ScratchState();

  // Marks all groups as a restore does. Call it before any other step.
  void Restore() { is_restored_ = true; }
  void Apply(const std::string& command) { ApplyIn(slot_, command); }
  void Query(const std::string& request);
  // Lets time pass until all timers are due, or well beyond that. False if there are none.
  bool PassTime(bool is_late);
  // Fires the timers that are due.
  void Tick();
  // Drops some messages whose answers have a handler. False if there are none.
  bool DropMessages();
  void DeliverLetters();

  const std::optional<Failure>& failure() const { return failure_; }

 private:
  class Group;

  Group& GroupOf(uint32_t slot);
  service::Rows RowsOf(uint32_t slot);
  void ApplyIn(uint32_t slot, const std::string& command);
  // Reports an error or exception of `check`.
  void Judge(const char* oracle, const Failure& step, absl::FunctionRef<absl::Status()> check);

  Fiber& fiber_;
  ServiceModel& model_;
  OutcomeTally& tally_;
  const uint32_t slot_;
  const EntryFacts next_;
  WallTime now_ = next_.time;
  Duration since_tick_{0};
  std::map<uint32_t, std::unique_ptr<Group>> groups_;
  std::optional<Failure> failure_;
  bool is_restored_ = false;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_SCRATCH_STATE_H_
