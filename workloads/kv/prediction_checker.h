// Stalls a key-value machine now and then, so that renewals are predicted, and compares each
// prediction with what Apply returns later.
#ifndef LOCKSTEP_WORKLOADS_KV_PREDICTION_CHECKER_H_
#define LOCKSTEP_WORKLOADS_KV_PREDICTION_CHECKER_H_

#include <memory>
#include <optional>

#include "checkers/violation.h"
#include "framework/machine/state_machine.h"

namespace lockstep::kv {

// `violation` gets the first wrong prediction, and outlives the machine.
std::unique_ptr<machine::StateMachine> WithPredictionChecker(
    std::unique_ptr<machine::StateMachine> machine, std::optional<checkers::Violation>& violation);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_WORKLOADS_KV_PREDICTION_CHECKER_H_
