// LocalGroup on a made-up replica that lags, is cut off or does not lead.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_LOCAL_GROUP_CHECK_H_
#define LOCKSTEP_WORKLOADS_SERVICES_LOCAL_GROUP_CHECK_H_

#include <cstdint>

#include "absl/status/status.h"
#include "framework/runtime/environment.h"

namespace lockstep::services {

// No read is older than its caller allows, whether a client or the framework asks. Only a leader
// is told that it leads, and only upkeep is proposed as such.
absl::Status CheckLocalGroup(Fiber& fiber, runtime::Environment& environment, uint64_t seed);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_LOCAL_GROUP_CHECK_H_
