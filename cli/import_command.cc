// `lockstep import etcd-live`: a running etcd cluster, copied until its writers go over.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "cli/client_command.h"
#include "cli/command.h"
#include "cli/keyspace.h"
#include "cli/progress_bar.h"
#include "framework/base/status_macros.h"
#include "kv/migration/access_check.h"
#include "kv/migration/live_copy.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::cli {
namespace {

constexpr char kImportFooter[] = R"(
Copies all keys from the cluster at URL, then follows its changes. Once the writers have stopped,
press Ctrl-C or send SIGTERM: the command compares all keys again and exits. Keys copied by an
earlier run are not rewritten. Revisions continue far above the source's, so a watch that resumes
here gets "compacted". To keep revisions and users, use `lockstep serve --standby-of`.

Users are not copied: if the source requires credentials, the target must require them too. Keys
that other clients change in the target meanwhile are kept, and make the command exit with 1.

Examples:
  lockstep import etcd-live http://10.0.0.1:2379 --endpoints 10.0.1.1:2379,10.0.1.2:2379
  lockstep import etcd-live https://10.0.0.1:2379 --source-cacert ca.pem --endpoints 10.0.1.1:2379
  lockstep import etcd-live http://10.0.0.1:2379 --source-user root --endpoints 10.0.1.1:2379 --user root

Exit status: 0 all keys matched at the end; 1 failure (details on standard error; run it again to
resume); 2 usage error.)";

struct ImportLiveFlags final {
  ClientOptions source;
  ClientOptions target;
  std::string keyspace;  // of the target
  bool replaces = false;
};

int Fail(const absl::Status& status) {
  PrintError("import etcd-live", std::string(status.message()));
  return kExitFailed;
}

ClientOptions WithoutCredentials(ClientOptions options) {
  options.is_plain = !options.has_tls();
  options.user = options.password = options.token = options.token_file = "";
  options.certificate_file = options.key_file = "";
  return options;
}

absl::Status CheckImportExposesNothing(Fiber& fiber, Client& source, Client& target) {
  const bool shows_certificate = !source.options().certificate_file.empty();
  if (source.options().user.empty() && !shows_certificate) return absl::OkStatus();
  kv::SteadyClient from(source, "the source " + source.endpoints().front());
  kv::SteadyClient to(target, "the target " + target.endpoints().front());
  RETURN_IF_ERROR(kv::CheckTargetHasUsers(fiber, from, to));
  if (!shows_certificate) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto anonymous_source,
                   Client::Open(fiber, source.loop(), WithoutCredentials(source.options())));
  ASSIGN_OR_RETURN(const auto anonymous_target,
                   Client::Open(fiber, target.loop(), WithoutCredentials(target.options())));
  kv::SteadyClient anonymous_from(*anonymous_source, from.name());
  kv::SteadyClient anonymous_to(*anonymous_target, to.name());
  const bool has_certificate = !target.options().certificate_file.empty();
  RETURN_IF_ERROR(kv::CheckTargetIsProtected(fiber, anonymous_from, anonymous_to, has_certificate));
  if (!has_certificate) return absl::OkStatus();
  // A target that stalls or restarts drops connections too. So it must refuse again once it
  // answers.
  etcdserverpb::StatusResponse status;
  RETURN_IF_ERROR(
      to.Call(fiber, "/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest(), status));
  return kv::CheckTargetIsProtected(fiber, anonymous_from, anonymous_to, has_certificate);
}

int Copy(Fiber& fiber, Client& target, const ImportLiveFlags& flags) {
  const auto source = Client::Open(fiber, target.loop(), flags.source);
  if (!source.ok()) {
    Fail(source.status());
    return kExitUsage;
  }
  kv::SteadyClient from(**source, absl::StrCat("the source ", flags.source.endpoints.front()));
  kv::SteadyClient to(target, absl::StrCat("the target ", flags.target.endpoints.front()));
  ProgressBar progress("copied", "keys");
  kv::LiveCopy copy(from, to, [&](const std::string& line) {
    progress.Clear();
    std::printf("%s\n", line.c_str());
    std::fflush(stdout);
  });
  if (progress.visible()) {
    copy.ShowProgress([&](uint64_t done, uint64_t total) {
      progress.Show(done, total == 0 ? -1 : static_cast<int>(done * 100 / total));
    });
  }
  const absl::StatusOr<int64_t> there = copy.CountTarget(fiber);
  if (!there.ok()) return Fail(there.status());
  if (*there > 0 && !flags.replaces) {
    return Fail(absl::FailedPreconditionError(absl::StrCat(
        to.name(), " has ", *there,
        " keys. With --replace they are made equal to the source's: what that lacks is deleted")));
  }
  absl::Status copied = CheckImportExposesNothing(fiber, **source, target);
  if (copied.ok()) copied = copy.Run(fiber, target.loop().interrupted());
  // Authentication may have been switched meanwhile.
  if (copied.ok()) copied = CheckImportExposesNothing(fiber, **source, target);
  progress.Clear();
  return copied.ok() ? kExitOk : Fail(copied);
}

int RunImport(ImportLiveFlags& flags) {
  const absl::Status asked = AskForPassword("Password at the source: ", flags.source);
  if (!asked.ok()) {
    Fail(asked);
    return kExitUsage;
  }
  const int entered = EnterEtcdKeyspace("import etcd-live", flags.keyspace, flags.target);
  if (entered != kExitOk) return entered;
  const absl::StatusOr<int> exit_code =
      WithClient(flags.target, server::Interrupts::kTell,
                 [&](Fiber& fiber, Client& client) { return Copy(fiber, client, flags); });
  if (exit_code.ok()) return *exit_code;
  Fail(exit_code.status());
  return kExitUsage;
}

}  // namespace

Command AddImport(CLI::App& root) {
  CLI::App* const group = root.add_subcommand("import", "Import data from a running etcd cluster");
  group->require_subcommand(1);
  CLI::App* const app =
      group->add_subcommand("etcd-live", "Copy a running etcd cluster and follow it");
  auto flags = std::make_shared<ImportLiveFlags>();
  app->add_option("URL", flags->source.endpoints,
                  "Members of the etcd cluster, separated by commas")
      ->delimiter(',')
      ->required();
  AddClientFlags(*app, flags->target);
  AddKeyspaceFlag(*app, flags->keyspace);
  app->add_option("--source-cacert", flags->source.trusted_file,
                  "CA certificates for verifying the source, PEM");
  app->add_option("--source-cert", flags->source.certificate_file,
                  "Client certificate for the source, PEM");
  app->add_option("--source-key", flags->source.key_file, "Private key for --source-cert, PEM");
  app->add_flag("--source-insecure-skip-tls-verify", flags->source.skips_verification,
                "Skip verification of the source's certificates (for tests only)");
  app->add_option("--source-user", flags->source.user,
                  "User at the source: NAME or NAME:PASSWORD; needs read access to all keys");
  app->add_option("--source-password", flags->source.password,
                  "Password for --source-user; prompted for if omitted");
  app->add_flag("--replace", flags->replaces,
                "Allow a non-empty destination, and replace all its keys with the source's");
  app->footer(kImportFooter);
  return {app, [flags] { return RunImport(*flags); }};
}

}  // namespace lockstep::cli
