#include "framework/node/config/tls_settings.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/tls_network.h"

namespace lockstep::replica {
namespace {

std::vector<std::string> NamesOf(const std::string& list) {
  std::vector<std::string> names;
  for (const auto part : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    names.emplace_back(absl::StripAsciiWhitespace(part));
  }
  return names;
}

absl::StatusOr<edge::TlsVersion> ParseVersion(absl::string_view flag, const std::string& text,
                                              edge::TlsVersion if_empty) {
  if (text.empty()) return if_empty;
  if (text == "TLS1.2") return edge::TlsVersion::k12;
  if (text == "TLS1.3") return edge::TlsVersion::k13;
  return absl::InvalidArgumentError(
      absl::StrCat(flag, " '", text, "' is unknown: use TLS1.2 or TLS1.3"));
}

absl::Status SetVersions(const TlsLimits& limits, edge::TlsPolicy& policy) {
  using edge::TlsVersion;
  ASSIGN_OR_RETURN(policy.version_min,
                   ParseVersion("--tls-min-version", limits.min_version, TlsVersion::k12));
  ASSIGN_OR_RETURN(policy.version_max,
                   ParseVersion("--tls-max-version", limits.max_version, TlsVersion::k13));
  if (policy.version_min <= policy.version_max) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--tls-min-version is TLS1.3 and --tls-max-version TLS1.2: no version is left");
}

constexpr int64_t kSelfSignedYearsMax = 100;

// No authority signs what members make for themselves, so that they cannot check each other.
absl::Status CheckPeersOfNoAuthority(const TlsSettings& settings) {
  const char* in_vain = settings.client_cert_auth            ? "client-cert-auth"
                        : !settings.trusted_ca_file.empty()  ? "trusted-ca-file"
                        : !settings.allowed_cn.empty()       ? "cert-allowed-cn"
                        : !settings.allowed_hostname.empty() ? "cert-allowed-hostname"
                        : !settings.crl_file.empty()         ? "crl-file"
                                                             : nullptr;
  if (in_vain == nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--peer-", in_vain,
                   " has nothing to check with --peer-auto-tls, where every member signs its own "
                   "certificate: make certificates with `lockstep cert`, and name them in "
                   "--peer-cert-file and --peer-key-file"));
}

absl::StatusOr<SelfSigned> ParseSelfSigned(const TlsLimits& limits,
                                           absl::Span<const runtime::Address> dialed_at) {
  const int64_t years = limits.self_signed_years;
  if (years < 1 || years > kSelfSignedYearsMax) {
    return absl::InvalidArgumentError(absl::StrCat("--self-signed-cert-validity ", years,
                                                   " is not between 1 and ", kSelfSignedYearsMax,
                                                   ": use a number of years"));
  }
  SelfSigned made;
  made.validity = Seconds(years * 365 * 86'400);
  for (const runtime::Address& address : dialed_at) {
    std::string host = edge::HostOf(address);
    const bool is_wildcard = host.empty() || host == "0.0.0.0" || host == "::";
    if (is_wildcard || absl::StartsWith(address, "unix:")) continue;
    if (std::find(made.hosts.begin(), made.hosts.end(), host) != made.hosts.end()) continue;
    made.hosts.push_back(std::move(host));
  }
  return made;
}

absl::Status CheckFiles(absl::string_view prefix, const TlsSettings& settings) {
  const auto missing = [&](absl::string_view flag, absl::string_view why) {
    return absl::InvalidArgumentError(absl::StrCat("--", prefix, flag, " is missing: ", why));
  };
  const absl::string_view port = prefix.empty() ? "client" : "peer";
  if (settings.makes_certificate()) {
    if (!prefix.empty()) return CheckPeersOfNoAuthority(settings);
  } else if (settings.cert_file.empty()) {
    return missing("cert-file", absl::StrCat("the ", port, " URLs are https"));
  } else if (settings.key_file.empty()) {
    return missing("key-file", "a certificate needs its key");
  }
  if (!settings.trusted_ca_file.empty()) return absl::OkStatus();
  if (!prefix.empty()) {
    return missing("trusted-ca-file", "members check each other's certificates against it");
  }
  if (settings.client_cert_auth || !settings.allowed_hostname.empty() ||
      !settings.allowed_cn.empty()) {
    return missing("trusted-ca-file", "clients' certificates are checked against it");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::optional<TlsPort>> ParseTlsPort(absl::string_view prefix, bool is_https,
                                                    const TlsSettings& settings,
                                                    const TlsLimits& limits,
                                                    absl::Span<const runtime::Address> dialed_at) {
  if (!is_https) return std::optional<TlsPort>();
  RETURN_IF_ERROR(CheckFiles(prefix, settings));
  TlsPort port;
  port.certificate_file = settings.cert_file;
  port.key_file = settings.key_file;
  if (settings.makes_certificate()) {
    ASSIGN_OR_RETURN(port.self_signed, ParseSelfSigned(limits, dialed_at));
    port.policy.verifies_server = prefix.empty();
  }
  port.trusted_file = settings.trusted_ca_file;
  port.revoked_file = settings.crl_file;
  port.policy.allowed_names = NamesOf(settings.allowed_cn);
  for (std::string& name : NamesOf(settings.allowed_hostname)) {
    port.policy.allowed_names.push_back(std::move(name));
  }
  port.policy.names_clients = settings.client_cert_auth || !port.policy.allowed_names.empty();
  // As in etcd, whoever names an authority wants to see certificates of it. (And a list of names
  // says nothing about whoever shows none.)
  port.policy.requires_client_certificate =
      port.policy.names_clients || !settings.trusted_ca_file.empty();
  RETURN_IF_ERROR(SetVersions(limits, port.policy));
  port.policy.cipher_suites = NamesOf(limits.cipher_suites);
  if (prefix.empty()) port.policy.protocols = {"h2", "http/1.1", "http/1.0"};
  return port;
}

}  // namespace lockstep::replica
