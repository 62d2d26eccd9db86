// HttpUrl: an http:// or https:// URL of an outside service, and what kind of host it names.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_URL_H_
#define LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_URL_H_

#include <optional>
#include <string>
#include <string_view>

#include "framework/runtime/network.h"

namespace lockstep::edge {

// Printable ASCII without spaces.
struct HttpUrl final {
  bool is_https = false;
  std::string host{};  // an IPv6 address has brackets
  std::string port{};
  std::string target{};  // the path and the query; starts with '/'

  runtime::Address address() const { return host + ":" + port; }
  // For the Host header: without the scheme's default port.
  std::string authority() const { return port == (is_https ? "443" : "80") ? host : address(); }
};

// Takes http[s]://HOST[:PORT][/PATH][?QUERY] and drops a fragment. Refuses a user or a password.
std::optional<HttpUrl> ParseHttpUrl(std::string_view text);

// These look no name up. `host` may have brackets.
bool IsLoopbackHost(std::string_view host);
// Whether `host` is an IP address in `range`, which is an address or a CIDR block.
bool IsInIpRange(std::string_view host, std::string_view range);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_HTTP_HTTP_URL_H_
