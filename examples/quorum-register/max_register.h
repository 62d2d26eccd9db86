// A replicated register that keeps the highest number it was given. It has no leader: a client
// writes to a majority, and any two majorities share a replica.
#ifndef LOCKSTEP_EXAMPLES_QUORUM_REGISTER_MAX_REGISTER_H_
#define LOCKSTEP_EXAMPLES_QUORUM_REGISTER_MAX_REGISTER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/runtime/environment.h"

namespace max_register {

using lockstep::Fiber;
using lockstep::runtime::Environment;

enum class Bug { kNone, kRenameNotSynced };

// Serves one replica until its disk or its listener fails.
absl::Status Serve(Fiber& fiber, Environment& environment, const std::string& address, Bug bug);

// Offers `value` to the replicas in turn until a majority has answered, and returns the highest
// number that they hold. Offer 0 to read.
absl::StatusOr<uint64_t> Offer(Fiber& fiber, Environment& environment,
                               const std::vector<std::string>& replicas, uint64_t value);

}  // namespace max_register

#endif  // LOCKSTEP_EXAMPLES_QUORUM_REGISTER_MAX_REGISTER_H_
