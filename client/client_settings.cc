#include "client/client_settings.h"

#include <fstream>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "disk/system_trust.h"
#include "framework/base/status_macros.h"
#include "framework/edge/group_protocol.h"

namespace lockstep::client {
namespace {

absl::StatusOr<std::string> ReadPem(const char* option, const std::string& path) {
  if (path.empty()) return std::string();
  std::ostringstream text;
  if (text << std::ifstream(path).rdbuf()) return text.str();
  return absl::InvalidArgumentError(absl::StrCat("cannot read tls.", option, " '", path, "'"));
}

absl::StatusOr<edge::TlsCredentials> ReadCredentials(Client::Options::Tls files) {
  if (files.ca_file.empty()) files.ca_file = disk::SystemTrustFile();
  edge::TlsCredentials credentials;
  ASSIGN_OR_RETURN(credentials.trusted, ReadPem("ca_file", files.ca_file));
  ASSIGN_OR_RETURN(credentials.certificate_chain, ReadPem("cert_file", files.cert_file));
  ASSIGN_OR_RETURN(credentials.private_key, ReadPem("key_file", files.key_file));
  return credentials;
}

}  // namespace

std::optional<Target> ParseTarget(absl::string_view endpoint, bool prefers_tls) {
  absl::string_view address = endpoint;
  if (absl::ConsumePrefix(&address, "unix://") && !address.empty()) {
    return Target{std::string(endpoint), absl::StrCat("unix:", address)};
  }
  const bool uses_tls = absl::ConsumePrefix(&address, "https://") ||
                        (!absl::ConsumePrefix(&address, "http://") && prefers_tls);
  absl::ConsumeSuffix(&address, "/");  // as browsers copy it
  const size_t colon = address.rfind(':');
  int port = 0;
  if (colon == address.npos || colon == 0 || absl::StrContains(address, '/') ||
      !absl::SimpleAtoi(address.substr(colon + 1), &port) || port < 1 || port > 65535) {
    return std::nullopt;
  }
  return Target{std::string(endpoint), std::string(address), uses_tls};
}

absl::StatusOr<Settings> ResolveSettings(const Client::Options& options) {
  if (options.failover_after <= Duration(0) || options.failover_after > Seconds(3600)) {
    return absl::InvalidArgumentError("failover_after must be positive and at most one hour");
  }
  if (!edge::IsPrintableAscii(options.token)) {
    return absl::InvalidArgumentError("the token is not printable ASCII; remove any line break");
  }
  Settings settings{.failover_after = options.failover_after,
                    .discovers_members = options.discovers_members};
  if (!options.token.empty()) settings.metadata.Add("authorization", "Bearer " + options.token);
  // Pings find a silent node, also during a call that waits for an event.
  settings.channel.dial_timeout = options.failover_after;
  settings.channel.keepalive_interval = options.failover_after / 2;
  settings.channel.keepalive_timeout = options.failover_after;
  const Client::Options::Tls& files = options.tls;
  const std::string list = absl::StrJoin(options.endpoints, ",");
  const bool uses_tls = !(files.ca_file + files.cert_file + files.key_file).empty() ||
                        absl::StrContains(list, "https://");
  for (absl::string_view endpoint : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    endpoint = absl::StripAsciiWhitespace(endpoint);
    const std::optional<Target> target = ParseTarget(endpoint, uses_tls);
    if (!target) {
      return absl::InvalidArgumentError(
          absl::StrCat("the endpoint '", endpoint, "' is not HOST:PORT or http[s]://HOST:PORT"));
    }
    if (target->uses_tls != uses_tls) {
      return absl::InvalidArgumentError(
          absl::StrCat("TLS is on, but an endpoint is ", endpoint, "; write https://"));
    }
    settings.targets.push_back(*target);
  }
  if (settings.targets.empty()) return absl::InvalidArgumentError("the client has no endpoints");
  if (!uses_tls) return settings;
  ASSIGN_OR_RETURN(settings.tls, ReadCredentials(files));
  return settings;
}

absl::StatusOr<Settings> ResolveKvSettings(const Client::Options& options, const std::string& user,
                                           const std::string& password) {
  if (options.timeout <= Duration(0) || options.timeout > Seconds(3600)) {
    return absl::InvalidArgumentError("client.timeout must be positive and at most one hour");
  }
  if (!user.empty() && !options.token.empty()) {
    return absl::InvalidArgumentError("set either user or client.token, not both");
  }
  ASSIGN_OR_RETURN(Settings settings, ResolveSettings(options));
  settings.user = user;
  settings.password = password;
  settings.metadata.Clear();
  if (!options.token.empty()) settings.metadata.Add("token", options.token);
  return settings;
}

absl::StatusOr<std::unique_ptr<edge::TlsNetwork>> OpenTls(Fiber& fiber,
                                                          const edge::TlsDevices& devices,
                                                          const Settings& settings,
                                                          const char* protocol) {
  if (!settings.tls) return std::unique_ptr<edge::TlsNetwork>();
  edge::TlsOptions options;
  options.policy.verifies_server = settings.verifies_server;
  options.policy.protocols = {protocol};
  options.load = [&settings](Fiber&) { return *settings.tls; };
  return edge::TlsNetwork::Open(fiber, devices, std::move(options));
}

}  // namespace lockstep::client
