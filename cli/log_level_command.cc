#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "framework/node/admin_service.h"

namespace lockstep::cli {
namespace {

constexpr char kLogLevelFooter[] = R"(
Examples:
  lockstep log-level
  lockstep log-level debug --endpoints 10.0.0.1:2379,10.0.0.2:2379

The level applies to each member in --endpoints until that member restarts. The command needs no
quorum. It needs root if authentication is enabled, or the service's admin token.)";

struct LogLevelOptions final {
  ClientOptions client;
  std::string level;
};

int CallLogLevel(Fiber& fiber, Client& client, const std::string& level) {
  bool has_failed = false;
  bool is_reached = false;
  for (size_t i = 0; i < client.endpoints().size(); ++i) {
    const std::string& endpoint = client.endpoints()[i];
    const edge::GrpcResult result = client.endpoint(i).Call(fiber, replica::kLogLevelMethod, level,
                                                            fiber.now() + client.command_timeout());
    has_failed |= !result.ok();
    is_reached |= result.outcome != edge::GrpcOutcome::kNeverSent;
    if (result.ok()) {
      std::printf("%s: %s\n", endpoint.c_str(), absl::CHexEscape(result.response).c_str());
    } else if (result.code == edge::GrpcCode::kUnimplemented) {
      PrintError("log-level", endpoint +
                                  ": this port cannot change the log level: use the member's main "
                                  "client port, or restart it with --log-level");
    } else {
      PrintError("log-level", absl::StrCat(endpoint, ": ", result.message));
    }
  }
  if (!is_reached) return kExitUnreachable;
  return has_failed ? kExitFailed : kExitOk;
}

}  // namespace

Command AddLogLevel(CLI::App& root) {
  CLI::App* const app =
      root.add_subcommand("log-level", "Show or change the log level of running members");
  auto options = std::make_shared<LogLevelOptions>();
  app->add_option("LEVEL", options->level, "The new level; without it, nothing changes")
      ->check(CLI::IsMember({"debug", "info", "warn", "warning", "error"}));
  AddClientFlags(*app, options->client);
  app->footer(kLogLevelFooter);
  return {app, [options] {
            return RunClient("log-level", options->client, [&](Fiber& fiber, Client& client) {
              return CallLogLevel(fiber, client, options->level);
            });
          }};
}

}  // namespace lockstep::cli
