#include "framework/node/wildcard_network.h"

#include <algorithm>
#include <string>
#include <vector>

#include "framework/node/config/urls.h"

namespace lockstep::replica {
namespace {

bool IsWildcard(const runtime::Address& address) {
  return address.starts_with("0.0.0.0:") || address.starts_with("[::]:");
}

// ":2379", which a Network binds in both families.
runtime::Address WithoutHost(const runtime::Address& address) {
  return address.substr(std::min(address.rfind(':'), address.size()));
}

bool SharesWildcardPort(const NodeOptions& options) {
  std::vector<runtime::Address> all = options.peer_listen;
  const auto add = [&](const auto& more) { all.insert(all.end(), more.begin(), more.end()); };
  add(options.metrics_listen);
  add(options.metrics_listen_tls);
  for (const GroupOptions& group : GroupsOf(options).value_or(std::vector<GroupOptions>())) {
    add(group.client_listen);
    add(group.client_listen_plain);
  }
  return std::ranges::any_of(all, [&](const runtime::Address& one) {
    return IsWildcard(one) && !HasPortZero(one) &&
           std::ranges::count(all, WithoutHost(one), WithoutHost) > 1;
  });
}

}  // namespace

WildcardNetwork::WildcardNetwork(runtime::Network& below, const NodeOptions& options)
    : below_(below), binds_as_written_(SharesWildcardPort(options)) {}

absl::StatusOr<std::unique_ptr<runtime::Listener>> WildcardNetwork::Listen(
    const runtime::Address& address) {
  if (IsWildcard(address) && !binds_as_written_) {
    auto both = below_.Listen(WithoutHost(address));
    // Otherwise another program may have the port in the other family only.
    if (both.ok()) return both;
  }
  return below_.Listen(address);
}

}  // namespace lockstep::replica
