// NodeConfig: what an operator typed, checked and turned into what a node runs with.
//
// Pure: no clock, no file, no name is looked up. The settings, their defaults and their rules are
// etcd's; errors name the flag, the value and what to do.
#ifndef LOCKSTEP_FRAMEWORK_NODE_CONFIG_NODE_CONFIG_H_
#define LOCKSTEP_FRAMEWORK_NODE_CONFIG_NODE_CONFIG_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/node/config/tls_settings.h"
#include "framework/node/config/urls.h"
#include "framework/node/directory/identity.h"
#include "framework/node/node.h"

namespace lockstep::replica {

// As typed. Lists are separated by commas; an empty one means its default, which is etcd's.
struct NodeSettings final {
  std::string name = "default";
  std::string listen_peer_urls;             // http://localhost:2380
  std::string listen_client_urls;           // http://localhost:2379
  std::string listen_client_http_urls;      // none besides those
  std::string initial_advertise_peer_urls;  // http://localhost:2380
  std::string advertise_client_urls;        // http://localhost:2379
  std::string listen_metrics_urls;          // none
  std::string initial_cluster;              // NAME=initial-advertise-peer-urls
  std::string initial_cluster_state = "new";
  std::string initial_cluster_token = "etcd-cluster";
  int64_t heartbeat_interval_ms = 100;
  int64_t election_timeout_ms = 1000;
  int64_t shards = 1;
  int64_t disk_reserve_bytes = int64_t{64} << 20;
  int64_t scrub_rate = int64_t{8} << 20;      // bytes per second; 0: never
  int64_t snapshot_rate = int64_t{64} << 20;  // bytes per second; 0: no limit
  int64_t max_protocol_version = wire::kProtocolVersion;
  bool read_lease = false;
  int64_t read_lease_drift_ppm = 1000;
  int64_t leader_priority = 0;
  Duration slow_apply = kSlowApply;
  TlsSettings client_tls;
  TlsSettings peer_tls;
  TlsLimits tls_limits;
  int64_t max_client_connections = 0;  // 0: the composer chooses
};

// Invariants: `node.members` has `self` and nobody twice; every member has `shards` addresses; the
// cluster's and the members' ids are not 0. Only for a new cluster the ids are right: otherwise the
// data directory or the members that are asked have them. A value.
struct NodeConfig final {
  NodeId self;
  uint32_t shards = 1;
  bool is_new_cluster = true;
  bool names_cluster = false;  // --initial-cluster was given
  // Complete but for the credentials, the store and the service, which the composer adds.
  NodeOptions node;
  std::optional<TlsPort> client_tls;
  std::optional<TlsPort> peer_tls;
  bool is_restart = false;  // made by ParseRestartConfig, so it must not start a new cluster
  std::optional<TlsPort> peer_dial_tls{};  // see NodeOptions
  std::optional<TlsPort> metrics_tls{};    // see NodeOptions

  absl::string_view peer_scheme() const { return peer_tls ? kHttps : kHttp; }
};

absl::StatusOr<NodeConfig> ParseNodeConfig(const NodeSettings& settings);
// The part of it that says who belongs to a new cluster and who of them this node is: cluster,
// self, shards, and members with their names. Certificates are not asked for.
absl::StatusOr<NodeConfig> ParseMembership(const NodeSettings& settings);

// For a member whose data directory has `identity`. As in etcd, --initial-cluster, its token and
// its state are ignored: the ids and the initial members come from the directory.
absl::StatusOr<NodeConfig> ParseRestartConfig(NodeSettings settings, const Identity& identity);
// Replaces the ids and the initial members in `config` with those of `identity`.
void AdoptIdentity(const Identity& identity, NodeConfig& config);

// `config.node` as it is run. Members that know this node dial what the list says of it, not what
// it advertises by itself: that may be another name of the same address.
NodeOptions ToNodeOptions(const NodeConfig& config);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_CONFIG_NODE_CONFIG_H_
