// RepairLog for a log that may be encrypted.
#ifndef LOCKSTEP_FRAMEWORK_LOG_SEALED_REPAIR_H_
#define LOCKSTEP_FRAMEWORK_LOG_SEALED_REPAIR_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/log/log.h"
#include "framework/log/log_repair.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

// Takes the cluster, the directory and the cipher from `options`, as Log::Open does. Suspends.
absl::StatusOr<LogRepair> RepairLog(Fiber& fiber, runtime::Environment& environment,
                                    const LogOptions& options, const std::vector<GroupId>& groups);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_SEALED_REPAIR_H_
