// From flags to what a node is run with.
#ifndef LOCKSTEP_SERVER_CONFIG_SERVE_PLAN_H_
#define LOCKSTEP_SERVER_CONFIG_SERVE_PLAN_H_

#include <string>

#include "absl/status/statusor.h"
#include "server/config/serve_settings.h"
#include "server/serve.h"

namespace lockstep::server {

// `ending`: of the data directory, if none was named. INVALID_ARGUMENT names the flag.
absl::StatusOr<ServePlan> PlanOf(const ServeSettings& settings, const std::string& ending);

// For --check-config: who this member is, and what has no effect.
std::string Describe(const ServePlan& plan);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_SERVE_PLAN_H_
