#include "server/config/serve_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "framework/arguments/go_values.h"
#include "framework/arguments/similar_words.h"
#include "framework/base/status_macros.h"
#include "server/config/config_file.h"

namespace lockstep::server {

absl::Status BadFlag(const std::string& source, const std::string& text) {
  return absl::InvalidArgumentError(source.empty() ? text : absl::StrCat(source, ": ", text));
}

ServeFlags::ServeFlags(std::string variable_prefix, FileRule file_rule)
    : variable_prefix_(std::move(variable_prefix)), file_rule_(file_rule) {
  AddNodeFlags();
  AddTelemetryFlags(*this);
  AddTlsFlags();
  AddBackupFlags();
}

std::string ServeFlags::VariableOf(const std::string& flag) const {
  return variable_prefix_ + absl::AsciiStrToUpper(absl::StrReplaceAll(flag, {{"-", "_"}}));
}

void ServeFlags::Add(const std::vector<Flag>& flags, std::string_view before) {
  const auto at = std::ranges::find_if(flags_, [&](const Flag& one) { return one.name == before; });
  flags_.insert(at, flags.begin(), flags.end());
}

void ServeFlags::AddNodeFlags() {
  replica::NodeSettings& node = settings_.node;
  flags_.push_back({"name", &node.name, false, "Name of this member (default: 'default')"});
  flags_.push_back(
      {"data-dir", &settings_.data_dir, false, "Data directory (default: NAME.lockstep)"});
  flags_.push_back({"wal-dir", &settings_.wal_dir, false,
                    "Directory for the write-ahead log (default: inside --data-dir)"});
  flags_.push_back({"listen-client-urls", &node.listen_client_urls, false,
                    "URLs to listen on for clients (default: http://localhost:2379)"});
  flags_.push_back({"listen-client-http-urls", &node.listen_client_http_urls, false,
                    "Additional client URLs; they serve both HTTP and gRPC (default: none)"});
  flags_.push_back({"advertise-client-urls", &node.advertise_client_urls, false,
                    "Client URLs to advertise (default: http://localhost:2379)"});
  flags_.push_back({"listen-metrics-urls", &node.listen_metrics_urls, false,
                    "Additional URLs that serve /metrics and /health (default: none)"});
  flags_.push_back({"listen-peer-urls", &node.listen_peer_urls, false,
                    "URLs to listen on for peers, one per shard (default: http://localhost:2380)"});
  flags_.push_back({"initial-advertise-peer-urls", &node.initial_advertise_peer_urls, false,
                    "Peer URLs to advertise (default: http://localhost:2380)"});
  flags_.push_back({"initial-cluster", &node.initial_cluster, false,
                    "Initial members: NAME=PEER-URL,... (default: only this member)"});
  flags_.push_back({"initial-cluster-state", &node.initial_cluster_state, false,
                    "On the first start: new bootstraps a cluster, existing joins a running one "
                    "after `member add`, auto joins at --join or else bootstraps (default: new)"});
  flags_.push_back({"discovery-srv", &settings_.discovery_srv, false,
                    "Domain whose DNS SRV records name the initial members"});
  flags_.push_back({"discovery-srv-name", &settings_.discovery_srv_name, false,
                    "Suffix of those records, for several clusters in one domain"});
  flags_.push_back({"join", &settings_.join, false,
                    "Client URLs of a running cluster to join; the node adds itself as a member"});
  flags_.push_back(
      {"initial-cluster-token", &node.initial_cluster_token, false,
       "Token that distinguishes clusters with the same URLs (default: etcd-cluster)"});
  flags_.push_back({"heartbeat-interval", &node.heartbeat_interval_ms, false,
                    "Leader heartbeat interval in ms (default: 100)"});
  flags_.push_back({"election-timeout", &node.election_timeout_ms, false,
                    "Election timeout in ms, up to 50000 (default: 1000)"});
  flags_.push_back({"shards", &node.shards, false,
                    "Number of shards, each with its own thread, log and store; fixed per data "
                    "directory (default: 1)"});
  flags_.push_back({"disk-reserve-bytes", &node.disk_reserve_bytes, false,
                    "Free disk space below which this node rejects puts; 0 disables the check "
                    "(default: 67108864)"});
  flags_.push_back({"memory-limit", &settings_.memory_limit, false,
                    "Memory of this node, such as 2GiB; sizes its caches and budgets (default: 3/4 "
                    "of the cgroup's limit, at most half of the machine)"});
  flags_.push_back({"scrub-rate", &node.scrub_rate, false,
                    "Bytes per second that the scrubber reads to detect bit rot; 0 disables it "
                    "(default: 8388608)"});
  flags_.push_back(
      {"snapshot-rate", &node.snapshot_rate, false,
       "Rate limit for sending snapshots in bytes per second; 0 disables it (default: 67108864)"});
  flags_.push_back({"max-protocol-version", &node.max_protocol_version, false,
                    absl::StrCat("Highest peer protocol version to use (default: ",
                                 wire::kProtocolVersion, ")")});
  flags_.push_back({"leader-priority", &node.leader_priority, false,
                    "Election priority; the highest eligible member becomes leader (default: 0)"});
  flags_.push_back({"read-lease", &node.read_lease, true,
                    "Serve reads under a leader lease, without a quorum round; read "
                    "docs/operations/reads.md first"});
  flags_.push_back(
      {"read-lease-max-drift-ppm", &node.read_lease_drift_ppm, false,
       "Maximum clock drift between two members, in parts per million (default: 1000)"});
  flags_.push_back(
      {"max-client-connections", &node.max_client_connections, false,
       "Connection limit over all client ports (default or 0: by --memory-limit, up to 16384)"});
  flags_.push_back({"warning-apply-duration", &node.slow_apply, false,
                    "Log a warning if a request takes longer than this to apply (default: 100ms)"});
  flags_.push_back({"log-level", &settings_.log_level, false,
                    "Log level: debug, info, warn or error (default: info)"});
  flags_.push_back({"log-outputs", &settings_.log_outputs, false,
                    "Comma-separated log destinations: stderr, stdout or files (default: stderr)"});
  flags_.push_back({"log-format", &settings_.log_format, false,
                    "json, text, or auto: text on a terminal and JSON elsewhere (default: auto)"});
  flags_.push_back({"debug", &is_debug_, true, "The same as --log-level=debug"});
  flags_.push_back(
      {"config-file", &settings_.config_file, false,
       "YAML file with these flags as keys; other flags and variables are then ignored"});
  flags_.push_back({"force-new-cluster", &settings_.force_new_cluster, true,
                    "After a lost quorum: keep this member's data and remove all other members"});
  flags_.push_back(
      {"skip-entry", &settings_.skip_entries, false,
       "GROUP:INDEX:CHECKSUM of a log entry that crashes Apply; set it on all members"});
  flags_.push_back({"accept-replay", &settings_.accepted_replays, false,
                    "Token from a 'replay refused' message; lets that replay go ahead"});
  flags_.push_back(
      {"client-threads", &settings_.client_threads, false,
       "Threads for client connections, 0 to 64 (default: auto, up to 8 spare cores)"});
  flags_.push_back({"divergence-check-interval", &divergence_check_interval_, false,
                    "How often replicas compare their hashes; 0: never (default: 250ms)"});
  flags_.push_back({"fiber-stack-bytes", &settings_.fiber_stack_bytes, false,
                    "Stack size of Apply, Query and request handlers (default: 262144)"});
  flags_.push_back(
      {"check-config", &settings_.check_config, true, "Validate the configuration and exit"});
}

void ServeFlags::AddTlsFlags() {
  replica::NodeSettings& node = settings_.node;
  const auto add = [this](const std::string& prefix, replica::TlsSettings& tls, const char* whose) {
    const auto text = [&](const char* name, std::string& target, const std::string& help) {
      flags_.push_back({prefix + name, &target, false, help});
    };
    text("cert-file", tls.cert_file,
         absl::StrCat("TLS certificate (PEM) for the ", whose, " port"));
    text("key-file", tls.key_file, "Private key (PEM) for that certificate");
    text("trusted-ca-file", tls.trusted_ca_file,
         absl::StrCat("CA certificates (PEM) for verifying ", whose, "s"));
    flags_.push_back({prefix + "client-cert-auth", &tls.client_cert_auth, true,
                      "Require a certificate on incoming connections"});
    flags_.push_back({prefix + "auto-tls", &tls.auto_tls, true,
                      "Generate a self-signed certificate if none is given"});
  };
  add("", node.client_tls, "client");
  add("peer-", node.peer_tls, "peer");
  flags_.push_back({"client-crl-file", &node.client_tls.crl_file, false,
                    "Revocation list for client certificates, PEM or DER"});
  flags_.push_back({"peer-crl-file", &node.peer_tls.crl_file, false,
                    "Revocation list for peer certificates, PEM or DER"});
  flags_.push_back({"client-cert-allowed-cn", &node.client_tls.allowed_cn, false,
                    "Common names allowed in client certificates"});
  flags_.push_back({"client-cert-allowed-hostname", &node.client_tls.allowed_hostname, false,
                    "Host names allowed in client certificates"});
  flags_.push_back({"peer-cert-allowed-cn", &node.peer_tls.allowed_cn, false,
                    "Common names allowed in peer certificates"});
  flags_.push_back({"peer-cert-allowed-hostname", &node.peer_tls.allowed_hostname, false,
                    "Host names allowed in peer certificates"});
  flags_.push_back({"self-signed-cert-validity", &node.tls_limits.self_signed_years, false,
                    "Validity of --auto-tls certificates in years (default: 1)"});
  flags_.push_back({"tls-min-version", &node.tls_limits.min_version, false,
                    "Minimum TLS version: TLS1.2 or TLS1.3 (default: TLS1.2)"});
  flags_.push_back({"tls-max-version", &node.tls_limits.max_version, false,
                    "Maximum TLS version: TLS1.2 or TLS1.3 (default: TLS1.3)"});
  flags_.push_back({"cipher-suites", &node.tls_limits.cipher_suites, false,
                    "Allowed cipher suites, by IANA name (default: OpenSSL's)"});
}

void ServeFlags::AddBackupFlags() {
  BackupSettings& backups = settings_.backups;
  flags_.push_back({"backup-target", &backups.targets, false,
                    "Where scheduled backups may go: [NAME=]DIRECTORY or [NAME=]s3://BUCKET/PREFIX "
                    "(default: nowhere)"});
  flags_.push_back(
      {"backup-schedule", &backups.schedules, false,
       "Backups that the leader takes: NAME:every=24h[:offset=3h][:keep=7][:target=NAME]"});
  flags_.push_back({"backup-key-file", &backups.key_file, false,
                    "File with the 256-bit key that encrypts scheduled backups"});
  flags_.push_back({"backup-unencrypted", &backups.is_unencrypted, true,
                    "Write scheduled backups without encryption"});
}

void ServeFlags::AddTo(CLI::App& app) {
  for (Flag& flag : flags_) {
    const std::string dashed = "--" + flag.name;
    if (flag.target && std::holds_alternative<std::vector<std::string>*>(*flag.target)) {
      flag.option = app.add_option(dashed, flag.typed_list, flag.help);
    } else {
      flag.option = flag.is_switch ? app.add_flag(dashed, flag.typed, flag.help)
                                   : app.add_option(dashed, flag.typed, flag.help);
    }
    flag.option->group(flag.help.empty() ? "" : flag.group);
  }
}

ServeFlags::Flag* ServeFlags::Find(std::string_view name) {
  for (Flag& flag : flags_) {
    if (flag.name == name) return &flag;
  }
  return nullptr;
}

absl::Status ServeFlags::Set(Flag& flag, const std::string& value, const std::string& source) {
  const auto bad = [&](absl::string_view what) {
    return BadFlag(source, absl::StrCat("--", flag.name, " '", value, "' is not ", what));
  };
  if (flag.is_switch && !cli::ParseGoBool(value)) return bad("true or false");
  const Target* const target = flag.target ? &*flag.target : nullptr;
  if (auto* const text = std::get_if<std::string*>(target)) {
    **text = value;
  } else if (auto* const list = std::get_if<std::vector<std::string>*>(target)) {
    **list = absl::StrSplit(value, ',', absl::SkipEmpty());
  } else if (auto* const number = std::get_if<int64_t*>(target)) {
    const std::optional<int64_t> parsed = cli::ParseGoInteger(value);
    if (!parsed) return bad("a number");
    **number = *parsed;
  } else if (auto* const fact = std::get_if<bool*>(target)) {
    **fact = *cli::ParseGoBool(value);
  } else if (auto* const time = std::get_if<Duration*>(target)) {
    // (In a file etcd takes them as nanoseconds.)
    const std::optional<int64_t> nanoseconds =
        file_rule_ == FileRule::kReplaces ? cli::ParseGoInteger(value) : std::nullopt;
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
    if (!absl::StartsWith(entry, variable_prefix_) || equals == std::string::npos) continue;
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
      return BadFlag(value.source, absl::StrCat("'", value.name, "' is set twice, to '",
                                                *flag->value, "' and to '", value.value, "'"));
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
  const std::string similar = cli::SimilarWord(value.name, known);
  if (!similar.empty()) {
    return BadFlag(value.source,
                   absl::StrCat("unknown key '", value.name, "'; did you mean '", similar, "'?"));
  }
  if (file_rule_ == FileRule::kUnderlies) {
    return BadFlag(value.source, absl::StrCat("unknown key '", value.name, "'; see --help"));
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
  if (!settings_.config_file.empty() && file_rule_ == FileRule::kReplaces) {
    for (const Flag& flag : flags_) {
      if (flag.option->count() > 0 && &flag != file && &flag != check) {
        settings_.ignored.push_back("--" + flag.name + " (there is a --config-file)");
      }
    }
    RETURN_IF_ERROR(ReadConfigFile());
  } else {
    if (!settings_.config_file.empty()) RETURN_IF_ERROR(ReadConfigFile());
    RETURN_IF_ERROR(ReadEnvironment(environment));
    for (Flag& flag : flags_) {
      if (!flag.typed_list.empty()) flag.typed = absl::StrJoin(flag.typed_list, ",");
      if (flag.option->count() > 0) RETURN_IF_ERROR(Set(flag, flag.typed, ""));
    }
  }
  Settle();
  return absl::OkStatus();
}

// What only shows when everything was read.
void ServeFlags::Settle() {
  if (Find("divergence-check-interval")->value)
    settings_.divergence_check_interval = divergence_check_interval_;
  if (is_debug_) settings_.log_level = "debug";
  const Flag& cluster = *Find("initial-cluster");
  if (cluster.value && cluster.value->empty() && settings_.discovery_srv.empty()) {
    settings_.bootstrap_error = BadFlag(
        cluster.source,
        "--initial-cluster is empty, which would make this member a cluster of its own: name "
        "the members, or leave it out");
  }
}

}  // namespace lockstep::server
