// Client::Options, checked and with its files read.
#ifndef LOCKSTEP_CLIENT_CLIENT_SETTINGS_H_
#define LOCKSTEP_CLIENT_CLIENT_SETTINGS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/edge/tls/tls_context.h"
#include "lockstep/client.h"

namespace lockstep::client {

struct Settings final {
  Client::Options options;
  std::vector<runtime::Address> addresses{};
  std::optional<edge::TlsCredentials> tls{};
};

// INVALID_ARGUMENT names the option. Blocks only if TLS is on.
absl::StatusOr<Settings> ResolveSettings(Client::Options options);

}  // namespace lockstep::client

#endif  // LOCKSTEP_CLIENT_CLIENT_SETTINGS_H_
