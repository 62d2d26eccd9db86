// The web console's HTTP server.
#ifndef LOCKSTEP_CLI_CONSOLE_CONSOLE_H_
#define LOCKSTEP_CLI_CONSOLE_CONSOLE_H_

#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "cli/console/options.h"

namespace lockstep::console {

// INVALID_ARGUMENT: the options are unsafe. UNIMPLEMENTED: this build has no console.
absl::Status CheckOptions(const Options& options);

// Serves until the loop is interrupted. `on_ready` gets the URL to open, which is a secret unless
// the console is shared. REQUIRES: CheckOptions has passed. Suspends.
absl::Status Serve(Fiber& fiber, server::CommandLoop& loop, const Options& options,
                   absl::FunctionRef<void(const std::string& url)> on_ready);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_CONSOLE_H_
