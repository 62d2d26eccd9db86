// The entry point of `lockstep serve`, `lockstep docs serve` and lockstep::Serve.
#ifndef LOCKSTEP_SERVER_PROCESS_SERVE_PROCESS_H_
#define LOCKSTEP_SERVER_PROCESS_SERVE_PROCESS_H_

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "server/serve.h"

namespace lockstep::server {

inline constexpr int kExitNodeFailed = 1;
inline constexpr int kExitBadFlags = 2;

// Runs the node until SIGINT or SIGTERM; a second signal ends it without draining. Raises the limit
// on open files and notifies systemd. Returns the exit code, and passes any error to `report`.
int ServeProcess(absl::StatusOr<ServePlan> plan, const NodeService& service,
                 const std::function<void(const std::string&)>& report);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_SERVE_PROCESS_H_
