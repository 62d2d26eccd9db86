// A server's own parser of flags, for a simulated host.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLAG_PARSER_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLAG_PARSER_H_

#include <map>
#include <string>
#include <vector>

#include "lockstep/client_limits.h"
#include "server/config/serve_flags.h"
#include "server/config/serve_plan.h"

namespace lockstep::components {

inline constexpr char kFlagVariablePrefix[] = "TEXT_";

struct ParsedFlags final {
  server::ServePlan plan;
  ClientLimits limits;
  std::map<std::string, std::string> variables;  // of all flags in the server's tables, as text
};

absl::StatusOr<ParsedFlags> ParseFlags(const std::vector<std::string>& words,
                                       const std::vector<std::string>& environment,
                                       const server::HostFacts& host);

// Afterwards, only the settings of `flags` may be used.
absl::Status ResolveFlags(server::ServeFlags& flags, const std::vector<std::string>& words,
                          const std::vector<std::string>& environment,
                          const server::HostInputs& host);
// As a rehearsal of a restart does: `next` takes the words that `running` has parsed.
absl::Status ResolveRetyped(server::ServeFlags& running, server::ServeFlags& next,
                            const std::vector<std::string>& words, const server::HostInputs& host);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_NODE_FLAG_PARSER_H_
