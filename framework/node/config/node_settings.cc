#include "framework/node/config/node_settings.h"

namespace lockstep::replica {
namespace {

constexpr int64_t kShardsMax = 64;
// Half as fast again; worse clocks are broken.
constexpr int64_t kLeaseDriftPpmMax = 500'000;
constexpr int64_t kPriorityMax = 1'000'000;

absl::Status CheckMemberName(const Setting& name) {
  if (name.text().empty())
    return absl::InvalidArgumentError("--name is empty: give this member a name");
  if (name.text().find_first_of("=,") == std::string::npos) return absl::OkStatus();
  return name.Invalid("must not contain '=' or ',', which --initial-cluster needs");
}

absl::Status CheckSlowApply(const Setting& time) {
  if (*std::get<Duration*>(time.value) > Duration(0)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--warning-apply-duration has to be more than 0: use a time such as 100ms");
}

}  // namespace

std::vector<Setting> MemberTable(NodeSettings& node) {
  return {
      {"name", &node.name, "Name of this member", CheckMemberName},
      {"listen-client-urls", &node.listen_client_urls,
       "URLs to listen on for clients, with an IP address or localhost, or unix://PATH", nullptr,
       "http://localhost:2379"},
      {"listen-client-http-urls", &node.listen_client_http_urls,
       "Additional client URLs; they serve both HTTP and gRPC"},
      {"advertise-client-urls", &node.advertise_client_urls, "Client URLs to advertise", nullptr,
       "http://localhost:2379"},
      {"listen-metrics-urls", &node.listen_metrics_urls,
       "Additional URLs that serve /metrics and /health; https uses the client TLS flags"},
      {"listen-peer-urls", &node.listen_peer_urls, "URLs to listen on for peers, one per shard",
       nullptr, "http://localhost:2380"},
      {"initial-advertise-peer-urls", &node.initial_advertise_peer_urls, "Peer URLs to advertise",
       nullptr, "http://localhost:2380"},
      {"initial-cluster", &node.initial_cluster, "Initial members: NAME=PEER-URL,...", nullptr,
       "only this member"},
      {"initial-cluster-state", &node.initial_cluster_state,
       "On the first start: new bootstraps a cluster, existing joins a running one after `member "
       "add`, auto joins at --join or else bootstraps"},
      {"initial-cluster-token", &node.initial_cluster_token,
       "Token that distinguishes clusters with the same URLs"},
  };
}

std::vector<Setting> TuningTable(NodeSettings& node) {
  return {
      {"heartbeat-interval", &node.heartbeat_interval_ms,
       "Leader heartbeat interval in ms, in steps of 10"},
      {"election-timeout", &node.election_timeout_ms,
       "Election timeout in ms, from 5 heartbeats up to 50000"},
      {"shards", &node.shards,
       "Number of shards, 1 to 64, each with its own thread, log and store; fixed per data "
       "directory",
       Setting::Between(1, kShardsMax, "use 1, or one per core that the node may use")},
      {"disk-reserve-bytes", &node.disk_reserve_bytes,
       "Free disk space below which this node rejects puts; 0 disables the check",
       Setting::NotNegative("use a number of bytes, or 0 for none")},
      {"scrub-rate", &node.scrub_rate,
       "Bytes per second that the scrubber reads to detect bit rot; 0 disables it",
       Setting::NotNegative("use bytes per second, or 0 for none")},
      {"snapshot-rate", &node.snapshot_rate,
       "Rate limit for sending snapshots in bytes per second; 0 disables it",
       Setting::NotNegative("use bytes per second, or 0 for no limit")},
      {"max-protocol-version", &node.max_protocol_version, "Highest peer protocol version to use",
       Setting::Between(wire::kProtocolVersionMin, wire::kProtocolVersion)},
      {"leader-priority", &node.leader_priority,
       "Election priority; the highest eligible member becomes leader",
       Setting::Between(0, kPriorityMax)},
      {"read-lease", &node.read_lease,
       "Serve reads under a leader lease, without a quorum round; read docs/operations/reads.md "
       "first"},
      {"read-lease-max-drift-ppm", &node.read_lease_drift_ppm,
       "Maximum clock drift between two members, in parts per million",
       Setting::Between(0, kLeaseDriftPpmMax)},
      {"max-client-connections", &node.max_client_connections,
       "Connection limit over all client ports; 0: by --memory-limit, up to 16384",
       Setting::NotNegative("use a number of connections, or 0 for the default")},
      {"warning-apply-duration", &node.slow_apply,
       "Log a warning if a request takes longer than this to apply", CheckSlowApply},
  };
}

std::vector<Setting> TlsTable(NodeSettings& node) {
  std::vector<Setting> table;
  const auto add = [&](const std::string& prefix, const std::string& who, TlsSettings& tls) {
    const std::vector<Setting> port = {
        {prefix + "cert-file", &tls.cert_file, "TLS certificate (PEM) for the " + who + " port"},
        {prefix + "key-file", &tls.key_file, "Private key (PEM) for that certificate"},
        {prefix + "trusted-ca-file", &tls.trusted_ca_file,
         "CA certificates (PEM); every " + who + " then needs a certificate from one of them"},
        {prefix + "client-cert-auth", &tls.client_cert_auth,
         "Require a certificate on incoming connections"},
        {prefix + "auto-tls", &tls.auto_tls, "Generate a self-signed certificate if none is given"},
        {who + "-crl-file", &tls.crl_file,
         "Revocation list for " + who + " certificates, PEM or DER"},
        {who + "-cert-allowed-cn", &tls.allowed_cn,
         "Common names allowed in " + who + " certificates"},
        {who + "-cert-allowed-hostname", &tls.allowed_hostname,
         "Host names allowed in " + who + " certificates"},
    };
    table.insert(table.end(), port.begin(), port.end());
  };
  add("", "client", node.client_tls);
  add("peer-", "peer", node.peer_tls);
  TlsLimits& both = node.tls_limits;
  const std::vector<Setting> shared = {
      {"self-signed-cert-validity", &both.self_signed_years,
       "Validity of --auto-tls certificates in years"},
      {"tls-min-version", &both.min_version, "Minimum version: TLS1.2 or TLS1.3", nullptr,
       "TLS1.2"},
      {"tls-max-version", &both.max_version, "Maximum version: TLS1.2 or TLS1.3", nullptr,
       "TLS1.3"},
      {"cipher-suites", &both.cipher_suites, "Cipher suites, by IANA name", nullptr, "OpenSSL's"},
  };
  table.insert(table.end(), shared.begin(), shared.end());
  return table;
}

}  // namespace lockstep::replica
