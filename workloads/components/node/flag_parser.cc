#include "workloads/components/node/flag_parser.h"

#include <CLI/CLI.hpp>
#include <sstream>

#include "framework/arguments/arguments.h"
#include "framework/base/status_macros.h"

namespace lockstep::components {
namespace {

absl::Status ResolveWith(CLI::App& app, server::ServeFlags& flags,
                         const std::vector<std::string>& words,
                         const std::vector<std::string>& environment,
                         const server::HostInputs& host) {
  flags.AddTo(app);
  std::ostringstream errors;
  if (cli::ParseArguments(app, words, errors, errors))
    return absl::InvalidArgumentError(errors.str());
  return flags.Resolve(environment, host);
}

}  // namespace

absl::StatusOr<ParsedFlags> ParseFlags(const std::vector<std::string>& words,
                                       const std::vector<std::string>& environment,
                                       const server::HostFacts& host) {
  ParsedFlags parsed;
  server::ServeFlags flags(kFlagVariablePrefix, server::ServeFlags::FileRule::kUnderlies);
  flags.Add("Client limits", server::LimitTable(parsed.limits));
  CLI::App app("", "text");
  RETURN_IF_ERROR(ResolveWith(app, flags, words, environment, host.inputs));
  for (const CLI::Option* const option : app.get_options()) {
    if (const auto* const flag = flags.Find(option->get_single_name()))
      parsed.variables[flag->row.name] = flag->row.text();
  }
  ASSIGN_OR_RETURN(parsed.plan, server::PlanOf(flags.settings(), ".lockstep", host));
  return parsed;
}

absl::Status ResolveRetyped(server::ServeFlags& running, server::ServeFlags& next,
                            const std::vector<std::string>& words, const server::HostInputs& host) {
  CLI::App app;
  RETURN_IF_ERROR(ResolveWith(app, running, words, {}, host));
  next.Retype(running, server::NextProgram::kSame);
  return next.Resolve({}, host);
}

absl::Status ResolveFlags(server::ServeFlags& flags, const std::vector<std::string>& words,
                          const std::vector<std::string>& environment,
                          const server::HostInputs& host) {
  CLI::App app("", "text");
  return ResolveWith(app, flags, words, environment, host);
}

}  // namespace lockstep::components
