#include "workloads/components/node/flag_parser.h"

#include <CLI/CLI.hpp>
#include <sstream>

#include "framework/arguments/arguments.h"
#include "framework/base/status_macros.h"
#include "server/config/serve_flags.h"

namespace lockstep::components {

absl::StatusOr<ParsedFlags> ParseFlags(const std::vector<std::string>& words,
                                       const std::vector<std::string>& environment,
                                       const server::HostFacts& host) {
  ParsedFlags parsed;
  server::ServeFlags flags(kFlagVariablePrefix, server::ServeFlags::FileRule::kUnderlies);
  flags.Add("Client limits", server::LimitTable(parsed.limits));
  CLI::App app("", "text");
  flags.AddTo(app);
  std::ostringstream errors;
  if (cli::ParseArguments(app, words, errors, errors))
    return absl::InvalidArgumentError(errors.str());
  RETURN_IF_ERROR(flags.Resolve(environment));
  for (const CLI::Option* const option : app.get_options()) {
    if (const auto* const flag = flags.Find(option->get_single_name()))
      parsed.variables[flag->row.name] = flag->row.text();
  }
  ASSIGN_OR_RETURN(parsed.plan, server::PlanOf(flags.settings(), ".lockstep", host));
  return parsed;
}

}  // namespace lockstep::components
