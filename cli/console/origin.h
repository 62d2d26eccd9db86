// Keeps other web sites away from the console.
#ifndef LOCKSTEP_CLI_CONSOLE_ORIGIN_H_
#define LOCKSTEP_CLI_CONSOLE_ORIGIN_H_

#include "absl/status/status.h"
#include "framework/edge/http/http_types.h"

namespace lockstep::console {

// PERMISSION_DENIED for a request from another origin, or through DNS rebinding.
absl::Status CheckOrigin(const edge::HttpRequest& request);
edge::HttpResponse WithSecurityHeaders(edge::HttpResponse response);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_ORIGIN_H_
