// A client of the workload `slots` that follows the entries of an account under faults.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_BANK_SUBSCRIBER_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_BANK_SUBSCRIBER_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "lockstep/scenario.h"
#include "sim/world.h"
#include "workloads/simulator/slotted_bank.h"

namespace lockstep::slotted {

// Reads the last entries, makes a payment while the stream waits, and expects its entry too. After
// an interruption it resumes at another node. Returns what the stream did wrong. Suspends.
absl::Status FollowAccount(sim::World& world, Turn& turn, const std::string& account,
                           absl::FunctionRef<bool(const Entry&)> is_true);

}  // namespace lockstep::slotted

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_BANK_SUBSCRIBER_H_
