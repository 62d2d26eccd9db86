#include "framework/edge/host_names.h"

#include <algorithm>

#include "absl/strings/match.h"

namespace lockstep::edge {

std::string_view WithoutPort(std::string_view authority) {
  const size_t colon = authority.rfind(':');
  const bool is_bracketed = authority.starts_with('[');
  if (is_bracketed) {
    const size_t end = authority.find(']');
    return colon != authority.npos && end + 1 == colon ? authority.substr(1, end - 1) : authority;
  }
  return authority.substr(0, authority.find(':') == colon ? colon : authority.npos);
}

bool IsLoopback(std::string_view authority) {
  const size_t colon = authority.find_last_not_of("0123456789");
  const bool has_port = colon != authority.npos && authority[colon] == ':';
  const std::string_view host = has_port ? authority.substr(0, colon) : authority;
  // Anybody can register a name such as 127.example.
  if (host.starts_with("127."))
    return host.find_first_not_of("0123456789.") == host.npos && std::ranges::count(host, '.') <= 3;
  return host == "[::1]" || absl::EqualsIgnoreCase({host.data(), host.size()}, "localhost");
}

bool IsOnThisHost(std::string_view address) {
  return address.starts_with("unix:") || IsLoopback(address);
}

}  // namespace lockstep::edge
