// Whether the clients of a port are served slowly now, and where their time goes.
#ifndef LOCKSTEP_FRAMEWORK_DIAGNOSTICS_SLOW_SERVICE_H_
#define LOCKSTEP_FRAMEWORK_DIAGNOSTICS_SLOW_SERVICE_H_

#include <optional>

#include "framework/telemetry/load_log.h"
#include "lockstep/health.h"

namespace lockstep::diagnostics {

// Reports the port if a tenth of its requests was slow in each of the last three slices, and still
// is. `slow_request` is rounded up to a bucket of telemetry::Latencies.
std::optional<Condition> FindSlowService(const telemetry::LoadLog& log, Duration slow_request);

}  // namespace lockstep::diagnostics

#endif  // LOCKSTEP_FRAMEWORK_DIAGNOSTICS_SLOW_SERVICE_H_
