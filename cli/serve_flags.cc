#include "cli/serve_flags.h"

#include <CLI/CLI.hpp>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "arguments/go_values.h"
#include "arguments/similar_words.h"
#include "cli/command.h"
#include "cli/config_file.h"
#include "cli/etcd_flags.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

constexpr char kVariablePrefix[] = "ETCD_";
constexpr char kNodeGroup[] = "Node";
constexpr char kHiddenGroup[] = "";  // not in --help

std::string VariableOf(const std::string& flag) {
  return kVariablePrefix + absl::AsciiStrToUpper(absl::StrReplaceAll(flag, {{"-", "_"}}));
}

absl::Status Bad(const std::string& source, const std::string& text) {
  return absl::InvalidArgumentError(source.empty() ? text : absl::StrCat(source, ": ", text));
}

}  // namespace

ServeFlags::ServeFlags() {
  AddNodeFlags();
  AddTlsFlags();
  for (const EtcdFlag& flag : EtcdOnlyFlags())
    flags_.push_back({flag.name, NoEffect(), flag.is_switch});
}

void ServeFlags::AddNodeFlags() {
  replica::NodeSettings& node = settings_.node;
  flags_.push_back({"name", &node.name, false, "This member's name (default)"});
  flags_.push_back({"data-dir", &settings_.data_dir, false, "Where its data is (NAME.lockstep)"});
  flags_.push_back(
      {"wal-dir", &settings_.wal_dir, false, "Where its write-ahead log is (in --data-dir)"});
  flags_.push_back({"listen-client-urls", &node.listen_client_urls, false,
                    "Where clients connect (http://localhost:2379)"});
  flags_.push_back({"listen-client-http-urls", &node.listen_client_http_urls, false,
                    "Where else, for HTTP beside gRPC (nowhere)"});
  flags_.push_back({"advertise-client-urls", &node.advertise_client_urls, false,
                    "How clients reach it (http://localhost:2379)"});
  flags_.push_back({"listen-metrics-urls", &node.listen_metrics_urls, false,
                    "Where GET /metrics and /health are answered (nowhere)"});
  flags_.push_back({"listen-peer-urls", &node.listen_peer_urls, false,
                    "Where members connect, one per shard (http://localhost:2380)"});
  flags_.push_back({"initial-advertise-peer-urls", &node.initial_advertise_peer_urls, false,
                    "How members reach it (http://localhost:2380)"});
  flags_.push_back({"initial-cluster", &node.initial_cluster, false,
                    "All members at the first start, NAME=PEER-URL,... (this one alone)"});
  flags_.push_back({"initial-cluster-state", &node.initial_cluster_state, false,
                    "new, or existing to join a running cluster (new)"});
  flags_.push_back({"join", &settings_.join, false,
                    "Instead: client URLs of a running cluster, to which this node adds itself"});
  flags_.push_back(
      {"join-user", &settings_.join_user, false, "root:PASSWORD, if that cluster has users"});
  flags_.push_back({"initial-cluster-token", &node.initial_cluster_token, false,
                    "Tells clusters with equal URLs apart (etcd-cluster)"});
  flags_.push_back(
      {"heartbeat-interval", &node.heartbeat_interval_ms, false, "Of a leader, in ms (100)"});
  flags_.push_back({"election-timeout", &node.election_timeout_ms, false,
                    "Of a follower, in ms, at most 50000 (1000)"});
  flags_.push_back({"max-request-bytes", &settings_.kv.max_request_bytes, false,
                    "Of one client request (1572864)"});
  flags_.push_back({"max-response-bytes", &settings_.kv.max_response_bytes, false,
                    "Size limit of one response (default: 1/12 of the memory, at most 2 GiB)"});
  flags_.push_back(
      {"max-txn-ops", &settings_.kv.max_txn_ops, false, "Of one transaction, at most 1024 (128)"});
  flags_.push_back({"quota-backend-bytes", &settings_.kv.quota_backend_bytes, false,
                    "Size of the store at which puts are refused; negative: none (0: 2 GiB)"});
  flags_.push_back({"auth-token", &settings_.kv.auth_token, false,
                    "What users get for their passwords: simple, or jwt,OPTION=... (simple)"});
  flags_.push_back({"auth-token-ttl", &settings_.kv.auth_token_ttl, false,
                    "Seconds that a simple token is good; 0: as long as the password (0)"});
  flags_.push_back({"bcrypt-cost", &settings_.kv.bcrypt_cost, false,
                    "Of hashes of new passwords, from 4 to 31 (10)"});
  flags_.push_back({"audit-log", &settings_.kv.audit_log, true,
                    "Note who changes what in the data directory's audit.log"});
  flags_.push_back({"user-rate-limit", &settings_.kv.user_rate_limit, false,
                    "Requests per second that each user may make at this member (0: no limit)"});
  flags_.push_back({"user-space-limit", &settings_.kv.user_space_limit, false,
                    "Bytes that the keys may take that a user may write (0: no limit)"});
  flags_.push_back(
      {"auto-compaction-retention", &settings_.kv.auto_compaction_retention, false,
       "How long old revisions are kept: 1 (hours), 30m, ...; or how many (0: for ever)"});
  flags_.push_back({"auto-compaction-mode", &settings_.kv.auto_compaction_mode, false,
                    "periodic, or revision: what is kept is a time or a number (periodic)"});
  // (Its name until 3.5, and since.)
  for (const char* const name :
       {"experimental-watch-progress-notify-interval", "watch-progress-notify-interval"}) {
    flags_.push_back({name, &settings_.kv.watch_progress_notify_interval, false,
                      "How often idle watches that want it hear how far they are (10m)"});
  }
  for (const char* const prefix : {"", "experimental-"}) {
    flags_.push_back({absl::StrCat(prefix, "corrupt-check-time"), &settings_.kv.corrupt_check_time,
                      false, "How often all members' keys are compared: 4h, ... (0s: never)"});
    flags_.push_back({absl::StrCat(prefix, "initial-corrupt-check"),
                      &settings_.kv.initial_corrupt_check, true,
                      "Compare them when this member has started"});
    flags_.push_back({absl::StrCat(prefix, "compact-hash-check-enabled"), &has_hash_check_, true});
    flags_.push_back({absl::StrCat(prefix, "compact-hash-check-time"), &hash_check_time_});
  }
  flags_.push_back({"feature-gates", &feature_gates_, false,
                    "etcd's feature gates: InitialCorruptCheck=true,CompactHashCheck=true (none)"});
  flags_.push_back({"enable-grpc-gateway", &settings_.kv.enable_grpc_gateway, true,
                    "Answer JSON over HTTP at /v3/ (true)"});
  flags_.push_back({"cors", &settings_.kv.cors, false,
                    "Whose web pages may read what is answered over HTTP (*)"});
  flags_.push_back({"host-whitelist", &settings_.kv.host_whitelist, false,
                    "What HTTP requests without TLS may call this node (*)"});
  flags_.push_back({"shards", &node.shards, false,
                    "Threads with a log and a store of their own; fixed for a data directory (1)"});
  flags_.push_back({"disk-reserve-bytes", &node.disk_reserve_bytes, false,
                    "With less left on its disk this node refuses puts; 0: none (67108864)"});
  flags_.push_back({"scrub-rate", &node.scrub_rate, false,
                    "Bytes per second that are read to find rot; 0: none (8388608)"});
  flags_.push_back({"snapshot-rate", &node.snapshot_rate, false,
                    "Bytes per second sent in snapshots; 0: no limit (67108864)"});
  flags_.push_back(
      {"max-protocol-version", &node.max_protocol_version, false,
       absl::StrCat("Of what it says to members: as an earlier release did, if lower (",
                    wire::kProtocolVersion, ")")});
  flags_.push_back({"leader-priority", &node.leader_priority, false,
                    "The member with the highest one leads, if it can (0)"});
  flags_.push_back({"read-lease", &node.read_lease, true,
                    "Leaders read without asking; see docs/operations/reads.md first"});
  flags_.push_back({"read-lease-max-drift-ppm", &node.read_lease_drift_ppm, false,
                    "By how much two members' clocks differ in speed, at most (1000)"});
  flags_.push_back({"max-concurrent-streams", &settings_.kv.max_concurrent_streams, false,
                    "Calls of one client at a time (0: 4096)"});
  flags_.push_back({"max-client-connections", &node.max_client_connections, false,
                    "Connections of all client ports (0: 16384, or what the system allows)"});
  flags_.push_back({"grpc-keepalive-interval", &settings_.kv.keepalive_interval, false,
                    "After which a silent client is asked whether it lives (0: 1m)"});
  flags_.push_back({"grpc-keepalive-timeout", &settings_.kv.keepalive_timeout, false,
                    "How long it has to answer (0: 20s)"});
  flags_.push_back({"warning-apply-duration", &node.slow_apply, false,
                    "A request that takes longer to apply is a warning in the log (100ms)"});
  // (What it was called before etcd 3.6.)
  flags_.push_back({"experimental-warning-apply-duration", &node.slow_apply});
  flags_.push_back({"metrics", &settings_.kv.metrics, false,
                    "basic, or extensive: /metrics also tells how long calls take (basic)"});
  flags_.push_back({"log-level", &settings_.log_level, false, "debug, info, warn or error (info)"});
  flags_.push_back({"log-outputs", &settings_.log_outputs, false,
                    "Where its messages go: stderr, stdout, a file, or several (stderr)"});
  // (What it was called until etcd 3.4.)
  flags_.push_back({"log-output", &settings_.log_outputs});
  flags_.push_back({"logger", &settings_.logger, false, "zap: lines of JSON (zap)"});
  flags_.push_back({"debug", &is_debug_, true, "The same as --log-level=debug"});
  flags_.push_back({"config-file", &settings_.config_file, false,
                    "YAML with these flags as keys; flags and variables are not read then"});
  flags_.push_back({"force-new-cluster", &settings_.force_new_cluster, true,
                    "After a lost quorum: keep this member's data and remove all other members"});
  flags_.push_back({"check-config", &settings_.check_config, true,
                    "Say whether the configuration is good, and end"});
}

void ServeFlags::AddTlsFlags() {
  replica::NodeSettings& node = settings_.node;
  const auto add = [this](const std::string& prefix, replica::TlsSettings& tls, const char* whose) {
    const auto text = [&](const char* name, std::string& target, const std::string& help) {
      flags_.push_back({prefix + name, &target, false, help});
    };
    text("cert-file", tls.cert_file, absl::StrCat("PEM: certificates for the ", whose, " port"));
    text("key-file", tls.key_file, "PEM: their private key");
    text("trusted-ca-file", tls.trusted_ca_file,
         absl::StrCat("PEM: who signs certificates of ", whose, "s"));
    flags_.push_back({prefix + "client-cert-auth", &tls.client_cert_auth, true,
                      "Whoever connects has to show a certificate"});
    flags_.push_back({prefix + "auto-tls", &tls.auto_tls, true,
                      "Without a certificate, make one that nobody has signed"});
  };
  add("", node.client_tls, "client");
  add("peer-", node.peer_tls, "peer");
  flags_.push_back({"client-crl-file", &node.client_tls.crl_file, false,
                    "PEM or DER: certificates of clients that were revoked"});
  flags_.push_back({"peer-crl-file", &node.peer_tls.crl_file, false,
                    "PEM or DER: certificates of peers that were revoked"});
  flags_.push_back({"client-cert-allowed-cn", &node.client_tls.allowed_cn, false,
                    "Only certificates with one of these common names"});
  flags_.push_back({"client-cert-allowed-hostname", &node.client_tls.allowed_hostname, false,
                    "Only certificates for one of these names"});
  flags_.push_back({"peer-cert-allowed-cn", &node.peer_tls.allowed_cn, false,
                    "Only certificates with one of these common names"});
  flags_.push_back({"peer-cert-allowed-hostname", &node.peer_tls.allowed_hostname, false,
                    "Only certificates for one of these names"});
  flags_.push_back({"self-signed-cert-validity", &node.tls_limits.self_signed_years, false,
                    "How many years certificates of --auto-tls last (1)"});
  flags_.push_back(
      {"tls-min-version", &node.tls_limits.min_version, false, "TLS1.2 or TLS1.3 (TLS1.2)"});
  flags_.push_back(
      {"tls-max-version", &node.tls_limits.max_version, false, "TLS1.2 or TLS1.3 (TLS1.3)"});
  flags_.push_back(
      {"cipher-suites", &node.tls_limits.cipher_suites, false, "Names of IANA (OpenSSL's choice)"});
}

void ServeFlags::AddTo(CLI::App& app) {
  for (Flag& flag : flags_) {
    const std::string dashed = "--" + flag.name;
    flag.option = flag.is_switch ? app.add_flag(dashed, flag.typed, flag.help)
                                 : app.add_option(dashed, flag.typed, flag.help);
    flag.option->group(flag.help.empty() ? kHiddenGroup : kNodeGroup);
  }
  app.set_version_flag("--version", VersionText(), "Print versions");
}

ServeFlags::Flag* ServeFlags::Find(std::string_view name) {
  for (Flag& flag : flags_) {
    if (flag.name == name) return &flag;
  }
  return nullptr;
}

absl::Status ServeFlags::Set(Flag& flag, const std::string& value, const std::string& source) {
  const auto bad = [&](absl::string_view what) {
    return Bad(source, absl::StrCat("--", flag.name, " '", value, "' is not ", what));
  };
  if (flag.is_switch && !ParseGoBool(value)) return bad("true or false");
  if (auto* const text = std::get_if<std::string*>(&flag.target)) {
    **text = value;
  } else if (auto* const number = std::get_if<int64_t*>(&flag.target)) {
    const std::optional<int64_t> parsed = ParseGoInteger(value);
    if (!parsed) return bad("a number");
    **number = *parsed;
  } else if (auto* const fact = std::get_if<bool*>(&flag.target)) {
    **fact = *ParseGoBool(value);
  } else if (auto* const time = std::get_if<Duration*>(&flag.target)) {
    // (In a file etcd takes them as nanoseconds.)
    const std::optional<int64_t> nanoseconds = ParseGoInteger(value);
    absl::Duration parsed = absl::Nanoseconds(nanoseconds.value_or(0));
    if (!nanoseconds && !absl::ParseDuration(value, &parsed)) return bad("a time such as 100ms");
    **time = Nanoseconds(absl::ToInt64Nanoseconds(parsed));
  }
  flag.value = value;
  flag.source = source;
  return absl::OkStatus();
}

absl::Status ServeFlags::ReadEnvironment(const std::vector<std::string>& environment) {
  for (const std::string& entry : environment) {
    const size_t equals = entry.find('=');
    if (!absl::StartsWith(entry, kVariablePrefix) || equals == std::string::npos) continue;
    const std::string variable = entry.substr(0, equals);
    const std::string value = entry.substr(equals + 1);
    if (value.empty()) continue;  // as etcd
    Flag* named = nullptr;
    for (Flag& flag : flags_) {
      if (VariableOf(flag.name) == variable) named = &flag;
    }
    if (named == nullptr) {
      settings_.ignored.push_back(variable);
    } else if (named->option->count() == 0) {
      RETURN_IF_ERROR(Set(*named, value, variable));
    }
  }
  return absl::OkStatus();
}

absl::Status ServeFlags::ReadConfigFile() {
  ASSIGN_OR_RETURN(const std::vector<FlagValue> values, ReadConfig(settings_.config_file));
  for (const FlagValue& value : values) {
    Flag* const flag = Find(absl::AsciiStrToLower(value.name));
    if (flag == nullptr || flag->name == "config-file") {
      RETURN_IF_ERROR(NoteUnknown(value));
      continue;
    }
    if (flag->value && *flag->value != value.value) {
      return Bad(value.source, absl::StrCat("'", value.name, "' is set twice, to '", *flag->value,
                                            "' and to '", value.value, "'"));
    }
    RETURN_IF_ERROR(Set(*flag, value.value, value.source));
  }
  return absl::OkStatus();
}

// etcd passes over keys that it does not know. One that was mistyped is another matter: what it was
// to say (where the data goes, perhaps) would not be so.
absl::Status ServeFlags::NoteUnknown(const FlagValue& value) {
  std::vector<std::string> known;
  for (const Flag& flag : flags_) known.push_back(flag.name);
  const std::string similar = SimilarWord(value.name, known);
  if (!similar.empty()) {
    return Bad(value.source,
               absl::StrCat("unknown key '", value.name, "'; did you mean '", similar, "'?"));
  }
  settings_.ignored.push_back(absl::StrCat(value.name, " (", value.source, ": unknown)"));
  return absl::OkStatus();
}

absl::Status ServeFlags::Resolve(const std::vector<std::string>& environment) {
  Flag* const file = Find("config-file");
  Flag* const check = Find("check-config");
  if (check->option->count() > 0) RETURN_IF_ERROR(Set(*check, check->typed, ""));
  if (file->option->count() > 0) settings_.config_file = file->typed;
  for (const std::string& entry : environment) {
    const std::string prefix = VariableOf("config-file") + "=";
    if (settings_.config_file.empty() && absl::StartsWith(entry, prefix)) {
      settings_.config_file = entry.substr(prefix.size());
    }
  }
  if (!settings_.config_file.empty()) {
    for (const Flag& flag : flags_) {
      if (flag.option->count() > 0 && &flag != file && &flag != check) {
        settings_.ignored.push_back("--" + flag.name + " (there is a --config-file)");
      }
    }
    RETURN_IF_ERROR(ReadConfigFile());
  } else {
    RETURN_IF_ERROR(ReadEnvironment(environment));
    for (Flag& flag : flags_) {
      if (flag.option->count() > 0) RETURN_IF_ERROR(Set(flag, flag.typed, ""));
    }
  }
  return Settle();
}

absl::Status ServeFlags::ApplyFeatureGates() {
  std::map<std::string, bool> gates;
  for (const absl::string_view item : absl::StrSplit(feature_gates_, ',', absl::SkipWhitespace())) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(item, absl::MaxSplits('=', 1));
    const std::optional<bool> is_on =
        ParseGoBool(std::string(absl::StripAsciiWhitespace(parts.second)));
    if (!is_on) {
      return Bad(Find("feature-gates")->source,
                 absl::StrCat("--feature-gates '", item, "' is not NAME=true or NAME=false"));
    }
    gates[std::string(absl::StripAsciiWhitespace(parts.first))] = *is_on;
  }
  // AllAlpha sorts first, so a gate that is named overrides it.
  for (const auto& [name, is_on] : gates) {
    if (name == "AllAlpha") {
      settings_.kv.initial_corrupt_check |= is_on;
      has_hash_check_ |= is_on;
    } else if (name == "InitialCorruptCheck") {
      settings_.kv.initial_corrupt_check = is_on;
    } else if (name == "CompactHashCheck") {
      has_hash_check_ = is_on;
    } else if (!is_on || (name != "LeaseCheckpoint" && name != "LeaseCheckpointPersist")) {
      // Leases always keep their remaining time, which is what those two ask for.
      settings_.ignored.push_back(absl::StrCat("--feature-gates ", name));
    }
  }
  const auto check = kv::CorruptionCheckPolicyOf(settings_.kv);
  if (has_hash_check_ && check.ok() && check->interval == Duration(0))
    settings_.kv.corrupt_check_time = hash_check_time_;
  return absl::OkStatus();
}

// What only shows when everything was read.
absl::Status ServeFlags::Settle() {
  RETURN_IF_ERROR(ApplyFeatureGates());
  if (is_debug_) settings_.log_level = "debug";
  const Flag& cluster = *Find("initial-cluster");
  if (cluster.value && cluster.value->empty()) {
    settings_.bootstrap_error =
        Bad(cluster.source,
            "--initial-cluster is empty, which would make this member a cluster of its own: name "
            "the members, or leave it out");
  }
  // etcd wants to be told what to advertise only by whoever types flags, and takes "nothing" for an
  // answer.
  const bool says_nothing = Find("advertise-client-urls")->value || !settings_.config_file.empty();
  replica::NodeSettings& node = settings_.node;
  if (node.advertise_client_urls.empty() && says_nothing) {
    node.advertise_client_urls = node.listen_client_urls;
  }
  for (const Flag& flag : flags_) {
    if (!std::holds_alternative<NoEffect>(flag.target)) continue;
    if (!flag.value || flag.value->empty()) continue;
    const std::string promise = BrokenPromise(flag.name, *flag.value, node);
    if (!promise.empty()) {
      absl::Status error =
          Bad(flag.source, absl::StrCat("--", flag.name, " is not supported: ", promise));
      if (!absl::StartsWith(flag.name, "discovery")) return error;
      settings_.bootstrap_error.Update(error);
    }
    settings_.ignored.push_back("--" + flag.name);
  }
  return absl::OkStatus();
}

}  // namespace lockstep::cli
