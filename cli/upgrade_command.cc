#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "cli/client_command.h"
#include "cli/command.h"
#include "framework/members/agreement.h"
#include "server/admin/admin.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kUpgradeFooter[] = R"(
Examples:
  lockstep upgrade finish --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379

Run this once all members run the new release and you will not downgrade. The cluster permanently
adopts the new protocol version, and rejects programs that do not support it. Every member must
be up and listed in --endpoints.)";

struct UpgradeOptions final {
  ClientOptions client;
  uint32_t version = wire::kProtocolVersion;
};

// etcd's API does not report one.
void PrintMachineVersion(Fiber& fiber, Client& client, size_t leader) {
  const edge::GrpcResult result =
      client.AskOne(fiber, leader, "/etcdserverpb.Maintenance/Status", "");
  adminpb::StatusResponse status;
  if (!status.ParseFromString(result.response) || status.machine_version() == 0) return;
  std::printf("the state machine is at version %u\n", status.machine_version());
}

// Only the leader knows what the others speak.
int Finish(Fiber& fiber, Client& client, uint32_t version) {
  const Client::Answer answer =
      AskLeader(fiber, client, "/lockstep.Group/Agree", replica::EncodeVersion(version));
  if (answer.ok()) {
    std::printf("the members have agreed on protocol version %u\n", version);
    PrintMachineVersion(fiber, client, answer.endpoint);
  } else {
    PrintError("upgrade finish", answer.failures);
  }
  return cli::ExitCodeOf(answer);
}

}  // namespace

Command AddUpgrade(CLI::App& root) {
  CLI::App* const group = root.add_subcommand("upgrade", "Finish a rolling upgrade");
  group->require_subcommand(1);
  CLI::App* const app =
      group->add_subcommand("finish", "Adopt the new protocol version permanently");
  auto options = std::make_shared<UpgradeOptions>();
  AddClientFlags(*app, options->client);
  app->add_option("--protocol-version", options->version, "Protocol version to adopt")
      ->capture_default_str();
  app->footer(kUpgradeFooter);
  return {app, [options] {
            return RunClient("upgrade finish", options->client, [&](Fiber& fiber, Client& client) {
              return Finish(fiber, client, options->version);
            });
          }};
}

}  // namespace lockstep::cli
