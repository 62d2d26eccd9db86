#include "cli/entry_command.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/client_command.h"
#include "cli/printed_text.h"
#include "framework/node/admin_service.h"
#include "framework/replica/entry_decision.h"

namespace lockstep::cli {
namespace {

constexpr char kEntryFooter[] = R"(
A member that has crashed in Apply holds that group at the entry after its restart, and
`lockstep doctor` names the entry. These commands need the administrator's credentials.
Examples:
  lockstep entry skip 1003:57:9f2c01ab --endpoints 10.0.0.1:2379
  lockstep entry retry 1003:57:9f2c01ab)";

struct EntryFlags final {
  ClientOptions client;
  std::string entry;
  bool refuses_all = false;
  bool is_forced = false;
};

// Client::AskAll would look for a member whose main group answers, and that may be the held one.
int AskFirstReachable(Fiber& fiber, Client& client, const std::string& what,
                      const std::string& request) {
  std::vector<std::string> failures;
  for (size_t i = 0; i < client.endpoints().size(); ++i) {
    const edge::GrpcResult result = client.endpoint(i).Call(
        fiber, replica::kResolveEntryMethod, request, fiber.now() + client.command_timeout());
    if (result.ok()) {
      WriteOutput(result.response + "\n");
      return kExitOk;
    }
    failures.push_back(absl::StrCat(client.endpoints()[i], ": ", result.message));
    // A retry that has crashed a member must not go on to the next one.
    if (result.outcome == edge::GrpcOutcome::kNeverSent) continue;
    PrintError(what, result.code == edge::GrpcCode::kUnimplemented
                         ? "this port lacks the command: use the main client port of an upgraded "
                           "member, or start all members with --skip-entry"
                         : failures.back());
    return kExitFailed;
  }
  PrintError(what, absl::StrJoin(failures, "; "));
  return kExitUnreachable;
}

int CallResolveEntry(const std::string& verb, const EntryFlags& flags) {
  const std::string what = "entry " + verb;
  if (!replica::EntryToken::Parse(flags.entry)) {
    PrintError(what, "ENTRY is not GROUP:INDEX:CHECKSUM; copy it from `lockstep doctor`");
    return kExitUsage;
  }
  const std::string request = absl::StrCat(verb, " ", flags.entry, flags.refuses_all ? " all" : "",
                                           flags.is_forced ? " force" : "");
  return RunClient(what, flags.client, [&](Fiber& fiber, Client& client) {
    return AskFirstReachable(fiber, client, what, request);
  });
}

Command AddEntryCommand(CLI::App& group, const std::string& verb, const char* help) {
  CLI::App* const app = group.add_subcommand(verb, help);
  const auto flags = std::make_shared<EntryFlags>();
  app->add_option("ENTRY", flags->entry, "GROUP:INDEX:CHECKSUM, from `lockstep doctor`")
      ->required();
  if (verb == "skip") {
    app->add_flag("--all", flags->refuses_all,
                  "Refuse every call of the handler in that group, not only the one that crashed");
    app->add_flag("--force", flags->is_forced,
                  "Skip although members are down; writes that only they have applied are lost");
  }
  AddClientFlags(*app, flags->client);
  app->footer(kEntryFooter);
  return {app, [verb, flags] { return CallResolveEntry(verb, *flags); }};
}

}  // namespace

std::vector<Command> AddEntryCommands(CLI::App& root) {
  CLI::App& group = *root.add_subcommand("entry", "Skip or retry a log entry that crashes Apply");
  group.require_subcommand(1);
  group.footer(kEntryFooter);
  return {AddEntryCommand(group, "skip", "Let what crashed in the entry fail, on all members"),
          AddEntryCommand(group, "retry", "Run a held entry again, or end the refusals of a skip")};
}

}  // namespace lockstep::cli
