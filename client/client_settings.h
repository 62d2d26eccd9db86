// Settings: where a client connects and as whom, checked and with all files read.
#ifndef LOCKSTEP_CLIENT_CLIENT_SETTINGS_H_
#define LOCKSTEP_CLIENT_CLIENT_SETTINGS_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/tls/tls_network.h"
#include "lockstep/client.h"

namespace lockstep::client {

struct Target final {
  std::string name;  // in errors
  runtime::Address address;
  bool uses_tls = false;
  uint64_t member = 0;  // set if the cluster has named this address, and the user has not
};

struct Settings final {
  std::vector<Target> targets{};
  std::optional<edge::TlsCredentials> tls{};  // set if a target uses TLS
  bool verifies_server = true;
  edge::GrpcChannelOptions channel{};
  std::string user{};  // of etcd's API; empty: the client does not log in
  std::string password{};
  edge::Metadata metadata{};  // sent with every call
  Duration failover_after = Seconds(1);
  bool names_endpoints = true;  // in errors
  bool discovers_members = false;
};

// Takes HOST:PORT, http[s]://HOST:PORT or unix://PATH. `prefers_tls` decides for the first form.
std::optional<Target> ParseTarget(absl::string_view endpoint, bool prefers_tls);

// For a typed service. INVALID_ARGUMENT names the option. Blocks only if TLS is on.
absl::StatusOr<Settings> ResolveSettings(const Client::Options& options);
// The same for the key-value service, which has users.
absl::StatusOr<Settings> ResolveKvSettings(const Client::Options& options, const std::string& user,
                                           const std::string& password);

// Null if TLS is off. Does not suspend. The settings outlive the network.
absl::StatusOr<std::unique_ptr<edge::TlsNetwork>> OpenTls(Fiber& fiber,
                                                          const edge::TlsDevices& devices,
                                                          const Settings& settings,
                                                          const char* protocol = "h2");

inline edge::TlsDevices DevicesOf(runtime::Environment& environment) {
  return {environment.scheduler, environment.network, environment.clock, environment.trace};
}

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_CLIENT_SETTINGS_H_
