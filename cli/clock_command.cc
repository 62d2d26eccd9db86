#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>

#include "cli/client_command.h"
#include "cli/command.h"
#include "framework/node/admin_service.h"

namespace lockstep::cli {
namespace {

constexpr char kClockFooter[] = R"(
Example:
  lockstep clock accept --endpoints 10.0.0.1:2379

Check the members' clocks first. The cluster's time becomes that of their majority, even if it must
go back, and a hub deletes what has expired by that time. The command needs root if authentication
is enabled, or the service's admin token.)";

int CallAcceptClock(Fiber& fiber, Client& client) {
  const Client::Answer answer =
      client.AskAll(fiber, replica::kAcceptClockMethod, "", Client::Retry::kIfUnseen,
                    fiber.now() + client.command_timeout());
  if (answer.ok()) {
    std::puts("the cluster has accepted the time of its members' clocks");
    return kExitOk;
  }
  PrintError("clock accept",
             answer.last.code == edge::GrpcCode::kUnimplemented
                 ? "this port lacks the command: use the main client port of an upgraded member"
                 : answer.failures);
  return answer.is_seen ? kExitFailed : kExitUnreachable;
}

}  // namespace

Command AddClock(CLI::App& root) {
  CLI::App* const group = root.add_subcommand("clock", "Repair the cluster's time");
  group->require_subcommand(1);
  CLI::App* const app =
      group->add_subcommand("accept", "Set the cluster's time to that of the members' clocks");
  auto options = std::make_shared<ClientOptions>();
  AddClientFlags(*app, *options);
  app->footer(kClockFooter);
  return {app, [options] { return RunClient("clock accept", *options, CallAcceptClock); }};
}

}  // namespace lockstep::cli
