#include "framework/node/config/node_config.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/members/peer_address.h"
#include "framework/node/config/initial_cluster.h"
#include "framework/node/config/node_settings.h"

namespace lockstep::replica {
namespace {

constexpr Duration kTick = Milliseconds(10);
// Often enough for a rate over a minute.
constexpr Duration kEchoInterval = Seconds(2);
constexpr int64_t kElectionTimeoutMsMax = 50'000;
constexpr char kPeerUrl[] = "http://localhost:2380";
constexpr char kClientUrl[] = "http://localhost:2379";

absl::Status CheckTimes(const NodeSettings& settings) {
  const int64_t heartbeat = settings.heartbeat_interval_ms;
  const int64_t election = settings.election_timeout_ms;
  if (heartbeat < 1) {
    return absl::InvalidArgumentError(
        absl::StrCat("--heartbeat-interval[", heartbeat,
                     "ms] must be more than 0: choose about a round trip between "
                     "members"));
  }
  if (election > kElectionTimeoutMsMax) {
    return absl::InvalidArgumentError(absl::StrCat("--election-timeout[", election,
                                                   "ms] is too long, and should be set less than ",
                                                   kElectionTimeoutMsMax, "ms"));
  }
  if (heartbeat > election / 5) {
    return absl::InvalidArgumentError(
        absl::StrCat("--election-timeout[", election,
                     "ms] should be at least as 5 times as --heartbeat-interval[", heartbeat,
                     "ms]: raise the one or lower the other"));
  }
  return absl::OkStatus();
}

absl::Status CheckValues(NodeSettings settings) {
  RETURN_IF_ERROR(CheckSettings(MemberTable(settings)));
  RETURN_IF_ERROR(CheckSettings(TuningTable(settings)));
  if (settings.initial_cluster_state != "new" && settings.initial_cluster_state != "existing") {
    return absl::InvalidArgumentError(absl::StrCat("--initial-cluster-state '",
                                                   settings.initial_cluster_state,
                                                   "' is unknown: use auto, new or existing"));
  }
  if (!settings.listen_client_urls.empty() && settings.advertise_client_urls.empty()) {
    return absl::InvalidArgumentError(
        "--advertise-client-urls is required when --listen-client-urls is set "
        "explicitly: name the URLs by which clients reach this member");
  }
  return absl::OkStatus();
}

// The members of --initial-cluster, which default to this one alone.
absl::StatusOr<std::vector<InitialMember>> MembersOf(const NodeSettings& settings) {
  if (!settings.initial_cluster.empty()) return ParseInitialCluster(settings.initial_cluster);
  const std::string separator = absl::StrCat(",", settings.name, "=");
  return ParseInitialCluster(absl::StrCat(
      settings.name, "=",
      absl::StrJoin(SplitUrls(settings.initial_advertise_peer_urls, kPeerUrl), separator)));
}

absl::Status AddMembers(const NodeSettings& settings, const std::vector<InitialMember>& initial,
                        NodeConfig& config) {
  const Urls advertised = SplitUrls(settings.initial_advertise_peer_urls, kPeerUrl);
  ASSIGN_OR_RETURN(config.node.peer_advertise,
                   AddressesOf("--initial-advertise-peer-urls", advertised));
  const bool mixes_schemes = std::ranges::any_of(initial, [&](const InitialMember& member) {
    return IsHttps(member.urls.front()) != IsHttps(advertised.front());
  });
  for (const InitialMember& member : initial) {
    if (member.urls.size() != config.shards) {
      return absl::InvalidArgumentError(
          absl::StrCat("--initial-cluster: ", member.name, " has ", member.urls.size(),
                       " peer URL(s), but with --shards ", config.shards, " every member needs ",
                       config.shards));
    }
    const NodeId id = MemberId(member.urls, settings.initial_cluster_token);
    ASSIGN_OR_RETURN(auto addresses, AddressesOf("--initial-cluster", member.urls));
    for (size_t i = 0; mixes_schemes && i < addresses.size(); ++i)
      addresses[i] = WithScheme(SchemeIn(member.urls[i]), addresses[i]);
    const bool is_new = config.node.members.emplace(id, std::move(addresses)).second;
    CHECK(is_new) << "two members with the id " << id.value();
    config.node.names[id] = member.name;
    if (member.name != settings.name) continue;
    RETURN_IF_ERROR(CheckAdvertised(member, advertised));
    config.self = id;
  }
  if (config.self == NodeId()) {
    return absl::InvalidArgumentError(
        absl::StrCat("couldn't find local name \"", settings.name,
                     "\" in the initial cluster configuration: --initial-cluster must "
                     "have ",
                     settings.name, "=URL, or choose another --name"));
  }
  std::vector<NodeId> ids;
  ids.reserve(config.node.members.size());
  for (const auto& [id, addresses] : config.node.members) ids.push_back(id);
  config.node.cluster = IdOfCluster(ids, settings.initial_cluster_token);
  return absl::OkStatus();
}

// Whether the URLs of a port, of all flags together, are https.
absl::StatusOr<bool> SchemeOf(absl::string_view port, const Urls& urls) {
  const bool is_https = IsHttps(urls.front());
  for (const std::string& url : urls) {
    if (IsHttps(url) == is_https) continue;
    return absl::InvalidArgumentError(absl::StrCat(port, " URLs are partly http and partly https (",
                                                   urls.front(), ", ", url,
                                                   "): use one of them for all"));
  }
  return is_https;
}

// As in etcd, https URLs use the client port's TLS flags, even if that port itself is http.
absl::Status AddMetricsUrls(const NodeSettings& settings, NodeConfig& config) {
  if (settings.listen_metrics_urls.empty()) return absl::OkStatus();
  const char* const flag = "--listen-metrics-urls";
  Urls urls = SplitUrls(settings.listen_metrics_urls, "");
  const auto plain = std::stable_partition(urls.begin(), urls.end(), &IsHttps);
  ASSIGN_OR_RETURN(config.node.metrics_listen, ListenAddressesOf(flag, {plain, urls.end()}));
  ASSIGN_OR_RETURN(config.node.metrics_listen_tls, ListenAddressesOf(flag, {urls.begin(), plain}));
  if (plain == urls.begin() || config.client_tls) return absl::OkStatus();
  if (settings.client_tls.cert_file.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(flag, " ", urls.front(), " needs --cert-file and --key-file"));
  }
  ASSIGN_OR_RETURN(config.metrics_tls, ParseTlsPort("", /*is_https=*/true, settings.client_tls,
                                                    settings.tls_limits, {}));
  return absl::OkStatus();
}

absl::Status AddTls(const NodeSettings& settings, Urls peers, NodeConfig& config) {
  // As etcd's, the client port may be https for the world and http for the machine itself.
  Urls clients = SplitUrls(settings.listen_client_urls, kClientUrl);
  // (Every one of them takes gRPC and HTTP.)
  if (!settings.listen_client_http_urls.empty()) {
    const Urls more = SplitUrls(settings.listen_client_http_urls, "");
    clients.insert(clients.end(), more.begin(), more.end());
  }
  const auto secure = std::stable_partition(clients.begin(), clients.end(), &IsHttps);
  const bool client_https = secure != clients.begin();
  const char* const flag = "--listen-client-urls";
  if (client_https) {
    ASSIGN_OR_RETURN(config.node.client_listen_plain,
                     ListenAddressesOf(flag, {secure, clients.end()}));
    clients.erase(secure, clients.end());
  }
  ASSIGN_OR_RETURN(config.node.client_listen, ListenAddressesOf(flag, clients));
  const Urls listened = SplitUrls(settings.listen_peer_urls, kPeerUrl);
  peers.insert(peers.begin(), listened.begin(), listened.end());
  ASSIGN_OR_RETURN(const bool peer_https, SchemeOf("peer", peers));
  const auto parse = [&](const char* prefix, bool is_https, const TlsSettings& tls,
                         std::vector<runtime::Address> dialed_at,
                         const std::vector<runtime::Address>& advertised) {
    dialed_at.insert(dialed_at.end(), advertised.begin(), advertised.end());
    return ParseTlsPort(prefix, is_https, tls, settings.tls_limits, dialed_at);
  };
  ASSIGN_OR_RETURN(const std::vector<runtime::Address> advertised,
                   AddressesOf("--advertise-client-urls", config.node.client_urls));
  ASSIGN_OR_RETURN(config.client_tls, parse("", client_https, settings.client_tls,
                                            config.node.client_listen, advertised));
  ASSIGN_OR_RETURN(config.peer_tls, parse("peer-", peer_https, settings.peer_tls,
                                          config.node.peer_listen, config.node.peer_advertise));
  if (peer_https) return absl::OkStatus();
  // Incomplete flags are an error only if a peer is known to need them.
  const auto dialing =
      parse("peer-", true, settings.peer_tls, config.node.peer_listen, config.node.peer_advertise);
  config.peer_dial_tls = dialing.value_or(std::nullopt);
  const bool has_https_peer = std::ranges::any_of(
      config.node.members, [](const auto& member) { return IsHttps(member.second.front()); });
  return has_https_peer ? dialing.status() : absl::OkStatus();
}

// What does not depend on URLs and members. Times become ticks; shorter ones than a tick are one.
void SetTimersAndRates(const NodeSettings& settings, NodeOptions& options) {
  const Duration election = Milliseconds(settings.election_timeout_ms);
  options.tick = kTick;
  options.raft.heartbeat_ticks = std::max<raft::Ticks>(
      1, static_cast<raft::Ticks>(Milliseconds(settings.heartbeat_interval_ms) / kTick));
  options.raft.election_ticks =
      std::max<raft::Ticks>(5, static_cast<raft::Ticks>(election / kTick));
  // Longer than a running leader keeps silent.
  options.raft.first_election_ticks = options.raft.heartbeat_ticks + 5;
  // Long enough that two followers seldom collide, short against an election timeout.
  options.raft.lost_leader_ticks = std::clamp<raft::Ticks>(options.raft.election_ticks / 10, 2, 10);
  options.raft.priority = static_cast<uint32_t>(settings.leader_priority);
  if (settings.read_lease) {
    options.raft.lease_ns = election.count();
    options.raft.lease_drift_ppm = static_cast<uint32_t>(settings.read_lease_drift_ppm);
  }
  options.protocol_version_max = static_cast<uint32_t>(settings.max_protocol_version);
  options.snapshots.bytes_per_second = static_cast<uint64_t>(settings.snapshot_rate);
  options.scrub.bytes_per_second = static_cast<uint64_t>(settings.scrub_rate);
  options.client_connections_max = static_cast<size_t>(settings.max_client_connections);
  options.echo_interval = kEchoInterval;
  options.slow_apply = settings.slow_apply;
  options.disk_reserve_bytes = static_cast<uint64_t>(settings.disk_reserve_bytes);
}

}  // namespace

absl::StatusOr<NodeConfig> ParseMembership(const NodeSettings& settings) {
  RETURN_IF_ERROR(CheckValues(settings));
  NodeConfig config;
  config.shards = static_cast<uint32_t>(settings.shards);
  config.is_new_cluster = settings.initial_cluster_state == "new";
  config.names_cluster = !settings.initial_cluster.empty();
  config.node.name = settings.name;
  ASSIGN_OR_RETURN(const std::vector<InitialMember> members, MembersOf(settings));
  RETURN_IF_ERROR(AddMembers(settings, members, config));
  return config;
}

absl::StatusOr<NodeConfig> ParseNodeConfig(const NodeSettings& settings) {
  RETURN_IF_ERROR(CheckTimes(settings));
  ASSIGN_OR_RETURN(NodeConfig config, ParseMembership(settings));
  SetTimersAndRates(settings, config.node);

  config.node.client_urls = SplitUrls(settings.advertise_client_urls, kClientUrl);
  RETURN_IF_ERROR(AddressesOf("--advertise-client-urls", config.node.client_urls).status());
  ASSIGN_OR_RETURN(
      config.node.peer_listen,
      ListenAddressesOf("--listen-peer-urls", SplitUrls(settings.listen_peer_urls, kPeerUrl)));
  RETURN_IF_ERROR(
      AddTls(settings, SplitUrls(settings.initial_advertise_peer_urls, kPeerUrl), config));
  RETURN_IF_ERROR(AddMetricsUrls(settings, config));
  if (config.node.peer_listen.size() != config.shards) {
    return absl::InvalidArgumentError(
        absl::StrCat("--listen-peer-urls has ", config.node.peer_listen.size(),
                     " URL(s), but --shards is ", config.shards,
                     ": give one for each shard; http://0.0.0.0:PORT is on all "
                     "addresses"));
  }
  return config;
}

absl::StatusOr<NodeConfig> ParseRestartConfig(NodeSettings settings, const Identity& identity) {
  settings.initial_cluster.clear();
  // Peers dial what the member list says, so the advertised URLs need not fit the listeners.
  if (settings.initial_advertise_peer_urls.empty() && settings.shards > 1)
    settings.initial_advertise_peer_urls = settings.listen_peer_urls;
  if (IsHttps(SplitUrls(settings.listen_peer_urls, kPeerUrl).front())) {
    settings.initial_advertise_peer_urls = absl::StrReplaceAll(
        absl::StrJoin(SplitUrls(settings.initial_advertise_peer_urls, kPeerUrl), ","),
        {{kHttp, kHttps}});
  }
  ASSIGN_OR_RETURN(NodeConfig config, ParseNodeConfig(settings));
  config.is_restart = true;
  AdoptIdentity(identity, config);
  return config;
}

void AdoptIdentity(const Identity& identity, NodeConfig& config) {
  // Formats 1 and 2 have no members. ClaimDirectory refuses them.
  if (identity.initial.empty()) return;
  config.node.cluster = identity.cluster;
  config.self = identity.node;
  config.node.members.clear();
  config.node.names.clear();
  for (const Member& member : identity.initial) {
    config.node.members[member.id] = member.peers;
    config.node.names[member.id] = member.name;
  }
}

NodeOptions ToNodeOptions(const NodeConfig& config) {
  NodeOptions options = config.node;
  options.may_be_new_cluster = true;
  if (options.members.contains(config.self)) options.peer_advertise.clear();
  return options;
}

}  // namespace lockstep::replica
