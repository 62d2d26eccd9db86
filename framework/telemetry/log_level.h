// Log levels by name, and the admin method that changes the level.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_LOG_LEVEL_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_LOG_LEVEL_H_

#include <optional>

#include "framework/edge/grpc/grpc_service.h"
#include "framework/telemetry/options.h"

namespace lockstep::telemetry {

// Also accepts etcd's names, in any case.
std::optional<runtime::TraceLevel> ParseLogLevel(absl::string_view name);

// Serves replica::kLogLevelMethod. Both arguments are borrowed. REQUIRES: options.log_level is set.
edge::UnaryHandler LogLevelHandler(const Options& options, runtime::Trace& trace);

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_LOG_LEVEL_H_
