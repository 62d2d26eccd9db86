// Which HTTP proxy, if any, a request to an outside service goes through.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_PROXY_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_PROXY_H_

#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/edge/http/http_url.h"

namespace lockstep::edge {

// The values of HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
struct ProxySettings final {
  std::string http{};
  std::string https{};
  std::string no_proxy{};
};

struct Proxy final {
  runtime::Address address;
  std::string authorization;  // for Proxy-Authorization, or empty. A secret.

  bool operator==(const Proxy&) const = default;
};

// Returns the value of an environment variable, or null.
using VariableLookup = std::function<const char*(const char* name)>;
// A lowercase name takes precedence, as in curl.
ProxySettings ProxySettingsOf(const VariableLookup& lookup);

// None for loopback, link-local and metadata addresses, and for what NO_PROXY names.
// INVALID_ARGUMENT: the proxy that applies is malformed. The message does not quote it.
absl::StatusOr<std::optional<Proxy>> ChooseProxy(const ProxySettings& settings, const HttpUrl& url);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_PROXY_H_
