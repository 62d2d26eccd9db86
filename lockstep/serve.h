// Serve: the main function of a server. docs/operations/services.md is its manual.
#ifndef LOCKSTEP_LOCKSTEP_SERVE_H_
#define LOCKSTEP_LOCKSTEP_SERVE_H_

#include <cstdint>
#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "framework/base/time.h"
#include "lockstep/node_service.h"

namespace lockstep {

struct ServeOptions final {
  // A Setting (setting.h) without a check, whose default --help does not show.
  // Members may get different values, so the results of commands must not depend on it.
  struct Flag final {
    std::string name;  // without the leading dashes: "webhook-url"
    // Holds the default, and is set before the node starts. A list is separated by commas.
    std::variant<std::string*, int64_t*, bool*, Duration*, std::vector<std::string>*> value;
    std::string help;
  };

  std::string description{};  // the first line of --help
  std::string version{};      // for --version
  std::vector<Flag> flags{};
  // Validates the flags before anything is written. An error ends Serve with exit code 2.
  std::function<absl::Status()> check{};
};

// Reads flags, environment and configuration file, and runs one member until SIGINT or SIGTERM.
// Returns the exit code: 0 stopped or removed from its cluster, 1 failed, 2 bad configuration.
// Call it before the program starts any thread; otherwise use Node (node.h).
int Serve(int argc, const char* const* argv, const NodeService& service,
          const ServeOptions& options = {});

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_SERVE_H_
