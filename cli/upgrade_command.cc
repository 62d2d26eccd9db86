#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/printed_text.h"
#include "framework/calls/upgrade_progress.h"
#include "framework/members/agreement.h"
#include "server/admin/admin.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kUpgradeFooter[] = R"(
Examples:
  lockstep upgrade finish --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379

Run this once all members run the new release and you will not downgrade. The cluster permanently
adopts the new protocol version, and rejects programs that do not support it. Every member must
be up and listed in --endpoints.

A service with handlers gets its new version in all slots or in none. The command waits for that,
also beyond --command-timeout. If you interrupt it, the upgrade goes on. A new version also adopts
protocol version 9, whatever --protocol-version says, unless a member has --max-protocol-version.)";

struct UpgradeOptions final {
  ClientOptions client;
  uint32_t version = wire::kProtocolVersion;
  bool allows_steps = false;
};

// The members may have agreed on more than was asked. etcd's API reports neither version.
void PrintVersions(Fiber& fiber, Client& client, size_t leader, uint32_t asked) {
  const edge::GrpcResult result =
      client.AskOne(fiber, leader, "/etcdserverpb.Maintenance/Status", "");
  adminpb::StatusResponse status;
  if (!status.ParseFromString(result.response)) status.Clear();
  std::printf("the members have agreed on protocol version %u\n",
              std::max(asked, status.protocol_version()));
  if (status.machine_version() == 0) return;
  std::printf("the state machine is at version %u\n", status.machine_version());
}

bool HasMigrationAhead(Fiber& fiber, Client& client) {
  const Client::Answer answer =
      client.AskAll(fiber, "/etcdserverpb.Maintenance/Status", "", Client::Retry::kUntilAnswer,
                    fiber.now() + client.command_timeout() / 4);
  adminpb::StatusResponse status;
  return answer.ok() && status.ParseFromString(answer.last.response) &&
         status.machine_version() < status.highest_machine_version();
}

// Decides whether the command asks again. A migration may take longer than a call, and one that
// does not suspend keeps its members from answering.
class UpgradeWait final {
 public:
  void Begin(Fiber& fiber, Client& client) {
    goes_on_ = false;
    if (!has_begun()) may_migrate_ = HasMigrationAhead(fiber, client);
  }

  void NoteFailure(const Client::Answer& answer, bool has_timed_out) {
    constexpr int kSilentCallsMax = 12;
    const bool may_go_on = has_begun() && answer.failures.ends_with(service::kUpgradeMayGoOn);
    if (!answer.may_pass() && !may_go_on) return;
    if (const size_t at = answer.failures.find(service::kUpgradeIsRunning);
        at != std::string::npos) {
      Show(answer.failures.substr(at, answer.failures.find(';', at) - at));
      silent_calls_ = 0;
    } else if (!has_begun() && may_migrate_) {
      // A leader that has gone may have committed the upgrade.
      Show(has_timed_out ? "no answer yet, which a slow migration can cause"
                         : "no leader has answered; asking again");
    }
    goes_on_ = has_begun() && ++silent_calls_ <= kSilentCallsMax;
  }

  bool has_begun() const { return !shown_.empty(); }
  bool goes_on() const { return goes_on_; }

 private:
  void Show(const std::string& progress) {
    if (std::exchange(shown_, progress) == progress) return;
    std::fprintf(stderr, "%s\n", ForTerminal(progress).c_str());
  }

  std::string shown_;
  int silent_calls_ = 0;
  bool may_migrate_ = false;
  bool goes_on_ = false;
};

// Only the leader knows what the others speak.
int Finish(Fiber& fiber, Client& client, const UpgradeOptions& options, UpgradeWait& wait) {
  wait.Begin(fiber, client);
  edge::Metadata metadata;
  if (options.allows_steps) metadata.Add(service::kUpgradeInStepsHeader, "1");
  Client::Answer answer = AskLeader(fiber, client, "/lockstep.Group/Agree",
                                    replica::EncodeVersion(options.version), metadata);
  if (answer.ok()) {
    PrintVersions(fiber, client, answer.endpoint, options.version);
    return kExitOk;
  }
  wait.NoteFailure(answer, /*has_timed_out=*/fiber.now() >= client.deadline());
  if (wait.goes_on()) {
    fiber.SleepFor(Milliseconds(500));
  } else {
    if (wait.has_begun() && answer.may_pass())
      answer.failures += ". The upgrade may still take effect, so run this command again";
    if (client.size() == 1 && answer.last.message == "this node does not lead")
      answer.failures += ". Give all members in --endpoints";
    PrintError("upgrade finish", answer.failures);
  }
  return cli::ExitCodeOf(answer);
}

// Each call has the time of --command-timeout.
int FinishAndWait(const UpgradeOptions& options) {
  for (UpgradeWait wait;;) {
    const int code = RunClient("upgrade finish", options.client, [&](Fiber& fiber, Client& client) {
      return Finish(fiber, client, options, wait);
    });
    if (!wait.goes_on()) return code;
  }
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
  app->add_flag("--in-steps", options->allows_steps,
                "Let a jump over several versions stop in between for a long migration");
  app->footer(kUpgradeFooter);
  return {app, [options] { return FinishAndWait(*options); }};
}

}  // namespace lockstep::cli
