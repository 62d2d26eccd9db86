// `lockstep outbox release`.
#include <CLI/CLI.hpp>
#include <memory>

#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/printed_text.h"
#include "framework/node/admin_service.h"

namespace lockstep::cli {

Command AddOutboxRelease(CLI::App& root) {
  CLI::App* const outbox =
      root.add_subcommand("outbox", "Release the outbox of a restored service");
  outbox->require_subcommand(1);
  CLI::App* const app =
      outbox->add_subcommand("release", "Deliver the messages that --hold-outbox has held back");
  const auto options = std::make_shared<ClientOptions>();
  AddClientFlags(*app, *options);
  app->footer(
      "\nExample:\n  lockstep outbox release --endpoints 10.0.0.1:2379 --token-file admin.token");
  const auto release = [](Fiber& fiber, Client& client) -> int {
    bool is_reached = false;
    for (size_t i = 0; i < client.endpoints().size(); ++i) {
      const edge::GrpcResult result = client.endpoint(i).Call(
          fiber, replica::kReleaseOutboxMethod, "", fiber.now() + client.command_timeout());
      if (result.ok()) {
        WriteOutput("the outbox is released\n");
        return kExitOk;
      }
      is_reached |= result.outcome != edge::GrpcOutcome::kNeverSent;
      PrintError("outbox release", client.endpoints()[i] + ": " + result.message);
    }
    return is_reached ? kExitFailed : kExitUnreachable;
  };
  return {app, [options, release] { return RunClient("outbox release", *options, release); }};
}

}  // namespace lockstep::cli
