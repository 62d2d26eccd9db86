// The console's calls for the tables, timers and outboxes of a typed service. Both suspend.
#ifndef LOCKSTEP_CLI_CONSOLE_SERVICE_API_H_
#define LOCKSTEP_CLI_CONSOLE_SERVICE_API_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "cli/console/cluster.h"

namespace lockstep::console {

// `body` has the fields of service::Inspection. Returns {"items": [...], "next_token": "..."}.
absl::StatusOr<std::string> InspectService(Fiber& fiber, Cluster& cluster, std::string_view body);

// `body` has the fields of service::Resolution.
absl::StatusOr<std::string> ResolveMessage(Fiber& fiber, Cluster& cluster, std::string_view body);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_SERVICE_API_H_
