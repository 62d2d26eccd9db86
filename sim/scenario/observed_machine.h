// Wraps a replica's state machine so that the model learns what it applies and proposes.
#ifndef LOCKSTEP_SIM_SCENARIO_OBSERVED_MACHINE_H_
#define LOCKSTEP_SIM_SCENARIO_OBSERVED_MACHINE_H_

#include <memory>

#include "framework/machine/state_machine.h"
#include "sim/scenario/answer_model.h"

namespace lockstep::sim {

// `model` must outlive the result.
std::unique_ptr<machine::StateMachine> ObserveMachine(
    std::unique_ptr<machine::StateMachine> machine, AnswerModel& model);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_OBSERVED_MACHINE_H_
