#include "cli/ui_command.h"

#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "cli/client_command.h"
#include "cli/console/console.h"
#include "cli/docs/docs_command.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

constexpr char kUiFooter[] = R"(
Open the link that this command prints. It acts with your connection options, so keep it secret.
With --cert-file there is no such link: each visitor logs in as a user of the cluster.

Examples:
  lockstep ui --endpoints 10.0.0.1:2379 --user root
  lockstep ui --store memory
  lockstep ui --listen 0.0.0.0:2370 --cert-file ui.pem --key-file ui-key.pem --read-only)";

struct UiFlags final {
  console::Options options;
  DocsFlags store;
  std::string session_ttl = "12h";
};

int FinishUi(const absl::Status& status) {
  if (status.ok()) return kExitOk;
  PrintError("ui", std::string(status.message()));
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitFailed;
}

void WarnIfUnreachable(Fiber& fiber, Client& client) {
  const Client::Answer answer =
      client.AskAll(fiber, "/etcdserverpb.Maintenance/Status", "", Client::Retry::kUntilAnswer,
                    fiber.now() + client.command_timeout());
  if (ExitCodeOf(answer) != kExitUnreachable) return;
  PrintError("ui", "no member is reachable yet; check --endpoints: " + answer.failures);
}

absl::Status ServeUi(Fiber& fiber, Client& client, const UiFlags& flags) {
  console::Options options = flags.options;
  options.client = client.options();
  ASSIGN_OR_RETURN(options.session_ttl, server::ParseTimeout("--session-ttl", flags.session_ttl));
  // The store's threads must start after the loop has blocked the signals.
  absl::StatusOr<std::unique_ptr<docs::BlockingStore>> store = nullptr;
  if (!flags.store.directory.empty()) {
    client.loop().offload().Run(fiber, runtime::Lane::kGeneral,
                                [&] { store = OpenDocs(flags.store); });
  }
  RETURN_IF_ERROR(store.status());
  options.store = store->get();
  return console::Serve(fiber, client.loop(), options, [&](const std::string& url) {
    std::printf("Lockstep console: %s\n", url.c_str());
    std::fflush(stdout);
    if (options.has_cluster) WarnIfUnreachable(fiber, client);
  });
}

int RunUi(const CLI::App& app, UiFlags& flags) {
  flags.options.has_cluster =
      flags.store.directory.empty() || app.count("--endpoints") + app.count("--discovery-srv") > 0;
  const absl::Status checked = console::CheckOptions(flags.options);
  if (!checked.ok()) return FinishUi(checked);
  const auto exit_code = WithClient(
      flags.options.client, server::Interrupts::kTell,
      [&](Fiber& fiber, Client& client) { return FinishUi(ServeUi(fiber, client, flags)); });
  return exit_code.ok() ? *exit_code : FinishUi(exit_code.status());
}

}  // namespace

Command AddUi(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("ui", "Serve the web console");
  const auto flags = std::make_shared<UiFlags>();
  console::Options& options = flags->options;
  const auto add = [app](const char* name, std::string& value, const char* about) {
    return app->add_option(name, value, about)->capture_default_str();
  };
  add("--listen", options.listen, "HOST:PORT of the console; port 0 picks a free one");
  app->add_flag("--read-only", options.is_read_only, "Refuse all changes");
  add("--session-ttl", flags->session_ttl, "Lifetime of a login, at most 24h");
  CLI::Option* const tls =
      add("--cert-file", options.certificate_file, "Certificate for serving HTTPS, PEM");
  tls->needs(add("--key-file", options.key_file, "Private key for --cert-file, PEM")->needs(tls));
  CLI::Option* const login = add("--login-cert", options.login_certificate_file,
                                 "Client certificate for password logins, which never use --cert");
  login->needs(
      add("--login-key", options.login_key_file, "Private key for --login-cert")->needs(login));
  add("--store", flags->store.directory, "Directory of a document store to show")->excludes(tls);
  add("--collection", options.collection, "Collection with the memories of --store");
  add("--passphrase-file", flags->store.passphrase_file, "File with the passphrase of --store");
  AddClientFlags(*app, options.client);
  app->footer(kUiFooter);
  return {app, [app, flags] { return RunUi(*app, *flags); }};
}

}  // namespace lockstep::cli
