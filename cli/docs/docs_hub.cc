#include "cli/docs/docs_hub.h"

#include <CLI/CLI.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/docs/docs_command.h"
#include "disk/system_trust.h"
#include "server/tls_files.h"

namespace lockstep::cli {

std::vector<Command> AddDocsHub(CLI::App& docs) {
  std::vector<Command> commands = AddDocsSync(docs);
  commands.push_back(AddDocsToken(docs));
  commands.push_back(AddDocsEraseUser(docs));
  commands.push_back(AddDocsServe(docs));
  return commands;
}

void AddHubFlags(CLI::App& app, HubFlags& flags) {
  app.add_option("--hub", flags.urls, "URLs of the hub's nodes, separated by commas")
      ->delimiter(',')
      ->capture_default_str();
  app.add_option("--cacert", flags.trusted_file,
                 "CA certificates for verifying the hub, PEM (default: the system's)");
  app.add_option("--token-file", flags.token_file,
                 "File whose first line is the token (-: standard input)")
      ->required();
  app.add_option("-w,--write-out", flags.format, "Output format: table or json")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
}

absl::StatusOr<std::vector<runtime::Address>> HubAddresses(const HubFlags& flags, bool* is_tls) {
  return docs::ParseHubUrls(flags.urls, "--hub", is_tls);
}

edge::TlsOptions HubTls(const HubFlags& flags) {
  edge::TlsOptions tls;
  tls.policy.verifies_server = true;
  tls.policy.protocols = {"http/1.1"};
  tls.load = [file = flags.trusted_file](Fiber&) {
    return server::ReadCredentialsBlocking("", "", file.empty() ? disk::SystemTrustFile() : file);
  };
  return tls;
}

int FailDocs(const std::string& what, const absl::Status& status) {
  PrintError(absl::StrCat("docs ", what), std::string(status.message()));
  if (absl::IsInvalidArgument(status)) return kExitUsage;
  const bool is_away = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
  return is_away ? kExitUnreachable : kExitFailed;
}

}  // namespace lockstep::cli
