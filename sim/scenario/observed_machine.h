// Wraps a replica's state machine so that the model learns what it applies and proposes, and so
// that the time which the simulation skips reaches it.
#ifndef LOCKSTEP_SIM_SCENARIO_OBSERVED_MACHINE_H_
#define LOCKSTEP_SIM_SCENARIO_OBSERVED_MACHINE_H_

#include <cstdint>
#include <memory>

#include "framework/machine/state_machine.h"
#include "sim/scenario/service_model.h"

namespace lockstep::sim {

class EffectFaults;

// If the run is recorded, the recorder learns what this node writes to a typed service's tables.
struct WriteWitness final {
  World* world = nullptr;
  std::string address;  // of the node, such as "n1:2379"
};

// `model` and `faults`, which may be null, must outlive the result.
std::unique_ptr<machine::StateMachine> ObserveMachine(
    std::unique_ptr<machine::StateMachine> machine, ServiceModel& model, uint32_t slot,
    const WriteWitness& witness, EffectFaults* faults);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_OBSERVED_MACHINE_H_
