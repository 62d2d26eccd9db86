#include <fcntl.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cli/command.h"
#include "disk/directories.h"
#include "disk/errno_status.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/tls_issuer.h"
#include "net/system_devices.h"

namespace lockstep::cli {
namespace {

constexpr Duration kDay = Seconds(86'400);
// Clocks of other machines may be behind.
constexpr Duration kBackdated = Seconds(3600);
constexpr size_t kNameBytesMax = 64;  // RFC 5280, ub-common-name

constexpr char kCertFooter[] = R"(
Examples:
  lockstep cert ca --out certs
  lockstep cert issue n1 --hosts 10.0.0.1,n1.example.org --out certs
  lockstep serve --peer-cert-file certs/n1.pem --peer-key-file certs/n1-key.pem \
      --peer-trusted-ca-file certs/ca.pem --peer-client-cert-auth ...

The CA key (ca-key.pem) can sign any certificate. Nodes do not need it, so keep it off them.)";

struct CertOptions final {
  std::string name;
  std::string authority_name = "lockstep authority";
  std::vector<std::string> hosts;
  std::string authority_dir;
  std::string out = ".";
  int64_t days = 0;
};

absl::StatusOr<edge::TlsSubject> SubjectOf(const CertOptions& options, const std::string& name) {
  if (name.empty() || name.size() > kNameBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the name '", name, "' does not have 1 to ", kNameBytesMax, " bytes"));
  }
  constexpr int64_t kDaysMax = 36'500;
  if (options.days < 1 || options.days > kDaysMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("--days ", options.days, " is not between 1 and ", kDaysMax));
  }
  if (options.out.empty()) {
    return absl::InvalidArgumentError("--out is empty: name a directory, or . for this one");
  }
  std::vector<std::string> hosts = options.hosts;
  for (std::string& host : hosts) {
    // As it stands in a URL.
    if (absl::StartsWith(host, "[") && absl::EndsWith(host, "]")) {
      host = host.substr(1, host.size() - 2);
    }
    if (!host.empty() && host.find_first_of(" ,:/\n") == std::string::npos) continue;
    const bool is_ipv6 = std::count(host.begin(), host.end(), ':') >= 2 &&
                         host.find_first_not_of("0123456789abcdefABCDEF:.") == std::string::npos;
    if (is_ipv6) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--hosts: '", host, "' is neither a name nor an address (without a port)"));
  }
  const WallTime now = net::SystemClock().Wall();
  return edge::TlsSubject{name, std::move(hosts), now + -kBackdated, now + options.days * kDay};
}

absl::Status Store(const std::string& directory, const std::string& name,
                   const std::string& certificate, const std::string& key) {
  if (const int error = disk::CreateDirectories(AT_FDCWD, directory); error != 0) {
    return disk::ErrnoStatus(error, "create", directory);
  }
  const std::string key_path = absl::StrCat(directory, "/", name, "-key.pem");
  const std::string path = absl::StrCat(directory, "/", name, ".pem");
  // Both or none: a key without its certificate would stand in the way of the next attempt.
  if (!absl::IsNotFound(disk::ReadTextFileBlocking(path).status())) {
    return absl::AlreadyExistsError(absl::StrCat(
        path, " is there already: remove it, or choose another name or another --out"));
  }
  RETURN_IF_ERROR(disk::CreateTextFileBlocking(key_path, key, disk::Secrecy::kSecret));
  RETURN_IF_ERROR(disk::CreateTextFileBlocking(path, certificate, disk::Secrecy::kPublic));
  std::printf("%s\n%s\n", path.c_str(), key_path.c_str());
  return absl::OkStatus();
}

absl::Status CreateAuthority(const CertOptions& options) {
  ASSIGN_OR_RETURN(const edge::TlsSubject subject, SubjectOf(options, options.authority_name));
  const edge::TlsIssuer issuer = edge::TlsIssuer::Create(subject);
  return Store(options.out, "ca", issuer.certificate(), issuer.private_key());
}

absl::Status IssueCertificate(const CertOptions& options) {
  ASSIGN_OR_RETURN(const edge::TlsSubject subject, SubjectOf(options, options.name));
  if (options.name.find('/') != std::string::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("the name '", options.name, "' must not contain '/': it names the files"));
  }
  const std::string from = options.authority_dir.empty() ? options.out : options.authority_dir;
  ASSIGN_OR_RETURN(const std::string certificate, disk::ReadTextFileBlocking(from + "/ca.pem"));
  ASSIGN_OR_RETURN(const std::string key, disk::ReadTextFileBlocking(from + "/ca-key.pem"));
  ASSIGN_OR_RETURN(const edge::TlsIssuer issuer, edge::TlsIssuer::Load(certificate, key));
  const edge::TlsCredentials issued = issuer.Issue(subject);
  return Store(options.out, options.name, issued.certificate_chain, issued.private_key);
}

int Finish(const char* what, const absl::Status& status) {
  if (status.ok()) return kExitOk;
  PrintError(what, std::string(status.message()));
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitFailed;
}

}  // namespace

std::vector<Command> AddCert(CLI::App& root) {
  CLI::App* const app = root.add_subcommand("cert", "Create a CA and issue TLS certificates");
  app->require_subcommand(1);
  app->footer(kCertFooter);
  auto options = std::make_shared<CertOptions>();
  constexpr int64_t kAuthorityDays = 3650;
  constexpr int64_t kMemberDays = 365;

  CLI::App* const ca = app->add_subcommand("ca", "Create a CA: ca.pem and ca-key.pem");
  ca->add_option("--out", options->out, "Output directory; created if missing")
      ->capture_default_str();
  ca->add_option("--name", options->authority_name, "Common name of the CA")->capture_default_str();
  ca->add_option("--days", options->days,
                 absl::StrCat("Validity in days (default: ", kAuthorityDays, ")"));

  CLI::App* const issue =
      app->add_subcommand("issue", "Issue a certificate: NAME.pem and NAME-key.pem");
  issue->add_option("name", options->name, "Common name of the node or client")->required();
  issue
      ->add_option("--hosts", options->hosts,
                   "Subject alternative names: DNS names and IP addresses")
      ->delimiter(',');
  issue->add_option("--ca", options->authority_dir,
                    "Directory with ca.pem and ca-key.pem (default: --out)");
  issue->add_option("--out", options->out, "Output directory; created if missing")
      ->capture_default_str();
  issue->add_option("--days", options->days,
                    absl::StrCat("Validity in days (default: ", kMemberDays, ")"));

  const auto or_default = [](CertOptions given, int64_t days) {
    if (given.days == 0) given.days = days;
    return given;
  };
  return {
      {ca,
       [=] { return Finish("cert ca", CreateAuthority(or_default(*options, kAuthorityDays))); }},
      {issue,
       [=] { return Finish("cert issue", IssueCertificate(or_default(*options, kMemberDays))); }}};
}

}  // namespace lockstep::cli
