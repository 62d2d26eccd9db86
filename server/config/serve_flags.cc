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
#include "arguments/go_values.h"
#include "arguments/similar_words.h"
#include "framework/base/status_macros.h"
#include "server/config/config_file.h"

namespace lockstep::server {

absl::Status BadFlag(const std::string& source, const std::string& text) {
  return absl::InvalidArgumentError(source.empty() ? text : absl::StrCat(source, ": ", text));
}

ServeFlags::ServeFlags(std::string variable_prefix, FileRule file_rule)
    : variable_prefix_(std::move(variable_prefix)), file_rule_(file_rule) {
  AddNodeFlags();
  AddTlsFlags();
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
  flags_.push_back({"initial-cluster-token", &node.initial_cluster_token, false,
                    "Tells clusters with equal URLs apart (etcd-cluster)"});
  flags_.push_back(
      {"heartbeat-interval", &node.heartbeat_interval_ms, false, "Of a leader, in ms (100)"});
  flags_.push_back({"election-timeout", &node.election_timeout_ms, false,
                    "Of a follower, in ms, at most 50000 (1000)"});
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
  flags_.push_back({"max-client-connections", &node.max_client_connections, false,
                    "Connections of all client ports (0: 16384, or what the system allows)"});
  flags_.push_back({"warning-apply-duration", &node.slow_apply, false,
                    "A request that takes longer to apply is a warning in the log (100ms)"});
  flags_.push_back({"log-level", &settings_.log_level, false, "debug, info, warn or error (info)"});
  flags_.push_back({"log-outputs", &settings_.log_outputs, false,
                    "Where its messages go: stderr, stdout, a file, or several (stderr)"});
  flags_.push_back({"debug", &is_debug_, true, "The same as --log-level=debug"});
  flags_.push_back({"config-file", &settings_.config_file, false,
                    "YAML with these flags as keys; flags and variables are not read then"});
  flags_.push_back({"force-new-cluster", &settings_.force_new_cluster, true,
                    "After a lost quorum: keep this member's data and remove all other members"});
  flags_.push_back(
      {"skip-entry", &settings_.skip_entries, false,
       "GROUP:INDEX:CHECKSUM of a log entry that crashes Apply; give all members the same"});
  flags_.push_back({"divergence-check-interval", &divergence_check_interval_, false,
                    "How often replicas compare their hashes; 0: never (250ms)"});
  flags_.push_back({"fiber-stack-bytes", &settings_.fiber_stack_bytes, false,
                    "Stack size of Apply, Query and request handlers (262144)"});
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
  if (cluster.value && cluster.value->empty()) {
    settings_.bootstrap_error = BadFlag(
        cluster.source,
        "--initial-cluster is empty, which would make this member a cluster of its own: name "
        "the members, or leave it out");
  }
}

}  // namespace lockstep::server
