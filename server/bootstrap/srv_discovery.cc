#include "server/bootstrap/srv_discovery.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>

#include <algorithm>
#include <set>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "net/socket_address.h"
#include "server/bootstrap/srv_records.h"

namespace lockstep::server {
namespace {

using SrvTargets = std::set<std::string>;

template <typename... Parts>
absl::Status DiscoveryFailure(const Parts&... parts) {
  return absl::UnavailableError(absl::StrCat("--discovery-srv: ", parts...));
}

absl::StatusOr<SrvTargets> LookUpMembers(bool is_https, const std::string& suffix) {
  const auto name_of = [&](bool has_tls) {
    return absl::StrCat("_etcd-server", has_tls ? "-ssl" : "", suffix);
  };
  const std::string name = name_of(is_https);
  const auto found = LookUpSrvBlocking(name);
  if (!found.ok()) return DiscoveryFailure(found.status().message());
  if (found->empty()) {
    return DiscoveryFailure("there is no SRV record ", name, ": create one for each member");
  }
  // Members of the other scheme would create a cluster of their own.
  const std::string other = name_of(!is_https);
  for (const std::string& target : LookUpSrvBlocking(other).value_or(std::vector<std::string>())) {
    const std::string host = target.substr(0, target.rfind(':') + 1);
    if (std::ranges::any_of(*found, [&](const auto& one) { return one.starts_with(host); }))
      continue;
    return DiscoveryFailure(other, " has ", target, ", which ", name,
                            " lacks: all members need the same scheme");
  }
  return SrvTargets(found->begin(), found->end());
}

// Returns "IP:PORT" for each address of the host, or nothing if it cannot be resolved.
std::vector<std::string> ResolveSockets(const runtime::Address& address) {
  const auto parts = net::SplitAddress(address);
  if (!parts.ok()) return {};
  auto resolved = net::ResolveBlocking(parts->host);
  if (!resolved.ok()) return {};
  std::vector<std::string> sockets;
  for (net::SocketAddress& socket : *resolved) {
    socket.set_port(parts->port);
    sockets.push_back(socket.ToString());
  }
  return sockets;
}

absl::StatusOr<std::string> FindOwnTarget(const SrvTargets& targets, const runtime::Address& own) {
  if (targets.contains(absl::AsciiStrToLower(own))) return absl::AsciiStrToLower(own);
  const std::vector<std::string> sockets = ResolveSockets(own);
  std::vector<std::string> matches;
  for (const std::string& target : targets) {
    if (std::ranges::find_first_of(sockets, ResolveSockets(target)) != sockets.end())
      matches.push_back(target);
  }
  if (matches.size() == 1) return matches.front();
  return DiscoveryFailure(matches.size(), " of the SRV records (", absl::StrJoin(targets, ", "),
                          ") lead to --initial-advertise-peer-urls ", own,
                          ": each member needs exactly one");
}

}  // namespace

absl::StatusOr<std::vector<std::string>> LookUpSrvBlocking(const std::string& name) {
  struct __res_state state {};
  if (res_ninit(&state) != 0) return absl::UnavailableError("cannot read /etc/resolv.conf");
  const absl::Cleanup close = [&] { res_nclose(&state); };
  std::string answer(NS_MAXMSG, '\0');
  const int size = res_nsearch(&state, name.c_str(), ns_c_in, ns_t_srv,
                               reinterpret_cast<unsigned char*>(answer.data()), NS_MAXMSG);
  if (size >= 0) return ParseSrvRecords(answer.substr(0, size));
  if (state.res_h_errno == HOST_NOT_FOUND || state.res_h_errno == NO_DATA)
    return std::vector<std::string>();
  return absl::UnavailableError(
      absl::StrCat("the DNS lookup of ", name, " failed: check the name and /etc/resolv.conf"));
}

absl::StatusOr<replica::NodeConfig> DiscoverConfigBlocking(replica::NodeSettings settings,
                                                           const std::string& domain,
                                                           const std::string& service) {
  ASSIGN_OR_RETURN(const replica::NodeConfig alone, replica::ParseNodeConfig(settings));
  if (alone.shards > 1) {
    return absl::InvalidArgumentError(
        "--discovery-srv finds one peer URL per member: with --shards, use --initial-cluster");
  }
  const std::string suffix = absl::StrCat(service.empty() ? "" : "-", service, "._tcp.", domain);
  ASSIGN_OR_RETURN(const SrvTargets targets, LookUpMembers(alone.peer_tls.has_value(), suffix));
  const runtime::Address& advertised = alone.node.peer_advertise.front();
  // The initial members are replicated state and must be equal on all nodes, so they are named
  // after their records. Each member publishes its --name when it runs.
  ASSIGN_OR_RETURN(settings.name, FindOwnTarget(targets, advertised));
  for (const std::string& target : targets) {
    const bool is_own = target == settings.name;
    // `member add` was given the advertised URL, which may differ from the record.
    const std::string url =
        replica::UrlOf(alone.peer_scheme(), is_own && !alone.is_new_cluster ? advertised : target);
    absl::StrAppend(&settings.initial_cluster, target, "=", url, ",");
    if (is_own) settings.initial_advertise_peer_urls = url;
  }
  ASSIGN_OR_RETURN(replica::NodeConfig config, replica::ParseNodeConfig(settings));
  config.node.name = alone.node.name;
  return config;
}

}  // namespace lockstep::server
