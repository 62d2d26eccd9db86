// Fleet: devices that write and sync through a hub while their power fails and their clocks step.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_FLEET_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_FLEET_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "docs-memory/store/store.h"
#include "sim/scenario/stage.h"

namespace lockstep::docs {

class Fleet final {
 public:
  // Times are drawn below these bounds.
  struct Pace final {
    uint64_t turn_ms;
    uint64_t power_loss_ms;       // after the turn that plans it
    uint64_t clock_step_ms;       // in either direction
    bool rewrites_files = false;  // after a purge, as in production
    bool encrypts = false;
  };
  using Action = absl::FunctionRef<absl::Status(Fiber&)>;

  static sim::FaultProfile Faults();

  Fleet(sim::Stage& stage, base::SequentialRandom& random, const Pace& pace)
      : stage_(stage), random_(random), pace_(pace) {}

  // `live` gets the store after each boot. It calls Work, and then makes the final checks.
  void Boot(const std::string& name, std::function<absl::Status(Fiber&, Store&)> live);
  // Takes turns and syncs concurrently until the run heals. Returns when the store has what all
  // devices wrote. Suspends.
  absl::Status Work(Fiber& fiber, Store& store, uint64_t turns_per_power_loss, Action turn,
                    Action sync);
  // Heals after `faulty`. Then all devices must finish within `limit`.
  void Run(Duration faulty, Duration limit);
  sim::SimNode* host(NodeId id) const { return hosts_.at(id); }

 private:
  Duration UpToMs(uint64_t ms);
  void PlanPowerLoss(sim::SimNode& host);

  sim::Stage& stage_;
  base::SequentialRandom& random_;
  const Pace pace_;
  std::map<NodeId, sim::SimNode*> hosts_;
  size_t pushed_ = 0;
  std::set<NodeId> checked_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_FLEET_H_
