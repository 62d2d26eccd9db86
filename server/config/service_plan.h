// The defaults and checks that lockstep::Serve and lockstep::Node share.
#ifndef LOCKSTEP_SERVER_CONFIG_SERVICE_PLAN_H_
#define LOCKSTEP_SERVER_CONFIG_SERVICE_PLAN_H_

#include <string>

#include "absl/status/statusor.h"
#include "server/config/serve_plan.h"
#include "server/config/serve_settings.h"
#include "server/serve.h"

namespace lockstep::server {

// INVALID_ARGUMENT: the name is empty, or one of Lockstep's own services has it.
absl::Status CheckServiceName(const std::string& service);

// As PlanOf, with guarded admin methods. Advertised URLs default to those that the node listens on,
// and an empty cluster token to the service's name.
absl::StatusOr<ServePlan> ServicePlanOf(const std::string& service, ServeSettings settings,
                                        const AdminAccess& admin);
// The same for a given host.
absl::StatusOr<ServePlan> ServicePlanOf(const std::string& service, ServeSettings settings,
                                        const AdminAccess& admin, const HostFacts& host);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_SERVICE_PLAN_H_
