// `lockstep import etcd-live`: a running etcd cluster, copied until its writers go over.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "kv/migration/live_copy.h"

namespace lockstep::cli {
namespace {

constexpr char kImportFooter[] = R"(
Copies all keys of the cluster at URL, and then every change, until it is told that the writers have
stopped: by Ctrl-C or SIGTERM. Then it compares all keys once more, and ends. What was copied by an
earlier run is not written again. Revisions continue far above the source's, so a watch that resumes
here gets "compacted"; `lockstep snapshot restore` keeps them instead.

Examples:
  lockstep import etcd-live http://10.0.0.1:2379 --endpoints 10.0.1.1:2379,10.0.1.2:2379
  lockstep import etcd-live https://10.0.0.1:2379 --source-cacert ca.pem --endpoints 10.0.1.1:2379
  lockstep import etcd-live http://10.0.0.1:2379 --source-user root --endpoints 10.0.1.1:2379 --user root

Exit status: 0 all keys were equal in the end; 1 it gave up (standard error says why; run it again to go
on); 2 the command line makes no sense.)";

struct ImportLiveFlags final {
  ClientOptions source;
  ClientOptions target;
  bool replaces = false;
};

int Fail(const absl::Status& status) {
  PrintError("import etcd-live", std::string(status.message()));
  return kExitFailed;
}

int Copy(Fiber& fiber, Client& target, const ImportLiveFlags& flags) {
  const auto source = Client::Open(fiber, target.loop(), flags.source);
  if (!source.ok()) {
    Fail(source.status());
    return kExitUsage;
  }
  kv::SteadyClient from(**source, absl::StrCat("the source ", flags.source.endpoints.front()));
  kv::SteadyClient to(target, absl::StrCat("the target ", flags.target.endpoints.front()));
  kv::LiveCopy copy(from, to, [](const std::string& line) {
    std::printf("%s\n", line.c_str());
    std::fflush(stdout);
  });
  const absl::StatusOr<int64_t> there = copy.CountTarget(fiber);
  if (!there.ok()) return Fail(there.status());
  if (*there > 0 && !flags.replaces) {
    return Fail(absl::FailedPreconditionError(absl::StrCat(
        to.name(), " has ", *there,
        " keys. With --replace they are made equal to the source's: what that lacks is deleted")));
  }
  const absl::Status copied = copy.Run(fiber, target.loop().interrupted());
  return copied.ok() ? kExitOk : Fail(copied);
}

int RunImport(ImportLiveFlags& flags) {
  const absl::Status asked = AskForPassword("Password at the source: ", flags.source);
  if (!asked.ok()) {
    Fail(asked);
    return kExitUsage;
  }
  const absl::StatusOr<int> exit_code =
      WithClient(flags.target, server::Interrupts::kTell,
                 [&](Fiber& fiber, Client& client) { return Copy(fiber, client, flags); });
  if (exit_code.ok()) return *exit_code;
  Fail(exit_code.status());
  return kExitUsage;
}

}  // namespace

Command AddImport(CLI::App& root) {
  CLI::App* const group = root.add_subcommand("import", "Bring data here from another store");
  group->require_subcommand(1);
  CLI::App* const app =
      group->add_subcommand("etcd-live", "Copy a running etcd cluster and follow it");
  auto flags = std::make_shared<ImportLiveFlags>();
  app->add_option("URL", flags->source.endpoints,
                  "Members of the etcd cluster, separated by commas")
      ->delimiter(',')
      ->required();
  AddClientFlags(*app, flags->target);
  app->add_option("--source-cacert", flags->source.trusted_file,
                  "PEM: who signs the certificates of the etcd cluster");
  app->add_option("--source-cert", flags->source.certificate_file,
                  "PEM: this client's certificate there");
  app->add_option("--source-key", flags->source.key_file, "PEM: its private key");
  app->add_flag("--source-insecure-skip-tls-verify", flags->source.skips_verification,
                "Believe any server there: for tests only");
  app->add_option("--source-user", flags->source.user,
                  "Who asks there: NAME, or NAME:PASSWORD. Needs to read all keys");
  app->add_option("--source-password", flags->source.password,
                  "Of --source-user; without one it is asked for");
  app->add_flag("--replace", flags->replaces,
                "Go on although there are keys at --endpoints: they become the source's");
  app->footer(kImportFooter);
  return {app, [flags] { return RunImport(*flags); }};
}

}  // namespace lockstep::cli
