// lockstep docs erase-user: erases a user from a hub, and later from the user's devices.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>

#include "absl/strings/str_join.h"
#include "cli/docs/docs_hub.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/sync/fields.h"
#include "server/admin/token_file.h"

namespace lockstep::cli {
namespace {

struct EraseUserFlags final {
  HubFlags hub;
  std::string tenant;
  std::string space;
  std::string subject;
  int64_t wait_seconds = 60;
  bool is_forced = false;
};

void PrintErasure(const docs::Document& answer) {
  docs::Fields fields(answer.view());
  std::vector<std::string> waiting;
  fields.ForEach("waiting_for", [&](docs::ValueRef name) {
    waiting.emplace_back(name.string());
    return absl::OkStatus();
  });
  const std::string state = fields.String("state");
  std::string text = "is erased from the files of all members.";
  if (state == "deleting") text = "is closed, and the hub is still deleting its documents.";
  if (state == "purging")
    text = "is deleted, but still in the files of: " + absl::StrJoin(waiting, ", ") + ".";
  if (state != "erased") text += " The hub goes on by itself; repeat this command to check.";
  std::printf(
      "The namespace %s of the tenant %s %s\nDevices erase their copies at their next sync.\n%s\n",
      fields.String("ns").c_str(), fields.String("tenant").c_str(), text.c_str(),
      fields.String("backups").c_str());
}

int RunEraseUser(const EraseUserFlags& flags) {
  if (flags.space.empty() == flags.subject.empty()) {
    return FailDocs("erase-user",
                    absl::InvalidArgumentError("name the user with either --ns or --subject"));
  }
  const auto token = server::ReadToken(flags.hub.token_file);
  if (!token.ok()) return FailDocs("erase-user", token.status());
  const bool by_subject = !flags.subject.empty();
  const docs::Document request{
      {"tenant", flags.tenant},
      {by_subject ? "subject" : "ns", by_subject ? flags.subject : flags.space},
      {"force", flags.is_forced},
      {"wait_ms", flags.wait_seconds * 1000}};
  const auto answer =
      PostToHub(flags.hub, *token, "/v1/users/erase", request, Seconds(flags.wait_seconds));
  if (!answer.ok()) return FailDocs("erase-user", answer.status());
  if (flags.hub.format == "json") {
    std::printf("%s\n", docs::ToJson(*answer).c_str());
  } else {
    PrintErasure(*answer);
  }
  return docs::Fields(answer->view()).String("state") == "erased" ? kExitOk : kExitFailed;
}

}  // namespace

Command AddDocsEraseUser(CLI::App& docs) {
  CLI::App* const app =
      docs.add_subcommand("erase-user", "Erase a user from a hub and from the user's devices");
  app->footer(R"(
A user is one namespace. The hub deletes its documents, their history and its tokens, and every
member rewrites its files. This cannot be undone, and the namespace cannot be used again. It takes
the administrator's token, or one with the permission admin. It is safe to repeat.

Examples:
  lockstep docs erase-user --token-file admin.token --tenant acme --ns bob
  lockstep docs erase-user --token-file admin.token --tenant acme --subject 'auth0|5f7c8ec7'

Exit status: 0 erased from all members' files; 1 refused, or not finished yet; 2 usage error; 3 no
hub node responded.)");
  auto flags = std::make_shared<EraseUserFlags>();
  AddHubFlags(*app, flags->hub);
  app->add_option("--tenant", flags->tenant, "Tenant of the user")->required();
  app->add_option("--ns", flags->space, "Namespace of the user");
  app->add_option("--subject", flags->subject, "The user as its JWTs name it");
  app->add_flag("--force", flags->is_forced, "Also close a namespace that the hub does not know");
  app->add_option("--wait", flags->wait_seconds, "Seconds to wait for all members")
      ->check(CLI::Range(0, 600))
      ->capture_default_str();
  return {app, [flags] { return RunEraseUser(*flags); }};
}

}  // namespace lockstep::cli
