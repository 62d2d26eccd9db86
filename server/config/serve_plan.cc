#include "server/config/serve_plan.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/telemetry/log_level.h"
#include "server/backups/backup_flags.h"
#include "server/backups/locations.h"
#include "server/bootstrap/auto_bootstrap.h"
#include "server/bootstrap/srv_discovery.h"
#include "server/config/dialing_tls.h"
#include "server/config/log_outputs.h"
#include "server/directory/encryption_keys.h"
#include "server/process/core_limit.h"
#include "server/process/memory_limit.h"
#include "server/serve_identity.h"

namespace lockstep::server {
namespace {

absl::StatusOr<runtime::TraceLevel> ParseLogLevel(const std::string& text) {
  if (text.empty()) return runtime::TraceLevel::kInfo;
  if (const auto level = telemetry::ParseLogLevel(text)) return *level;
  return absl::InvalidArgumentError(
      absl::StrCat("--log-level '", text, "' is unknown: use debug, info, warn or error"));
}

absl::StatusOr<net::LogFormat> ParseLogFormat(const std::string& text) {
  if (text.empty() || text == "auto") return net::LogFormat::kTextOnTerminal;
  if (text == "json") return net::LogFormat::kJson;
  // etcd calls it console.
  if (text == "text" || text == "console") return net::LogFormat::kText;
  return absl::InvalidArgumentError(
      absl::StrCat("--log-format '", text, "' is unknown: use json, text or auto"));
}

// etcd has had two forms of lines; this is neither, and nearer to zap's.
absl::Status CheckLogger(const std::string& logger, std::vector<std::string>& ignored) {
  if (logger == "capnslog") ignored.emplace_back("--logger=capnslog (lines are JSON)");
  if (logger.empty() || logger == "zap" || logger == "capnslog") return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--logger '", logger, "' is unknown: use zap, or leave it out"));
}

void NoteUnusedAutoTls(const char* prefix, const replica::TlsSettings& tls,
                       std::vector<std::string>& ignored) {
  if (!tls.auto_tls || tls.makes_certificate()) return;
  ignored.push_back(absl::StrCat("--", prefix, "auto-tls (there is a --", prefix, "cert-file)"));
}

bool IsStateAuto(const ServeSettings& settings) {
  return settings.node.initial_cluster_state == "auto";
}

// At a restart, `config` has the data directory's first members, and --initial-cluster is optional.
std::vector<runtime::Address> BootstrapPeers(ServeSettings settings,
                                             const replica::NodeConfig& config) {
  settings.node.initial_cluster_state = "existing";
  const replica::NodeConfig listed = ParseAutoConfig(settings.node).value_or(config);
  std::vector<runtime::Address> addresses;
  addresses.reserve(listed.node.members.size());
  for (const auto& [id, peers] : listed.node.members) addresses.push_back(peers.front());
  return addresses;
}

// Towards that cluster's client port, the node trusts and shows what it does at its own.
absl::StatusOr<std::optional<ClientOptions>> JoinOf(const ServeSettings& settings) {
  if (IsStateAuto(settings) && settings.join.empty()) {
    return absl::InvalidArgumentError(
        "--initial-cluster-state auto needs --join: give client URLs that reach every member");
  }
  if (settings.join.empty()) return std::optional<ClientOptions>();
  if (!settings.node.initial_cluster.empty() && !IsStateAuto(settings)) {
    return absl::InvalidArgumentError(
        "--join and --initial-cluster both say who the members are: leave one out");
  }
  if (!settings.join_user.empty() && settings.join_user.find(':') == std::string::npos) {
    return absl::InvalidArgumentError("--join-user has no password: write root:PASSWORD");
  }
  ClientOptions cluster;
  cluster.endpoints = replica::SplitUrls(settings.join, "");
  RETURN_IF_ERROR(replica::AddressesOf("--join", cluster.endpoints).status());
  cluster.user = settings.join_user;
  cluster.trusted_file = settings.node.client_tls.trusted_ca_file;
  cluster.peer_trusted_file = settings.node.peer_tls.trusted_ca_file;
  cluster.certificate_file = settings.node.client_tls.cert_file;
  cluster.key_file = settings.node.client_tls.key_file;
  return std::optional(std::move(cluster));
}

absl::StatusOr<replica::NodeConfig> FirstConfigOf(const ServeSettings& settings, bool is_auto) {
  RETURN_IF_ERROR(settings.bootstrap_error);
  if (settings.discovery_srv.empty())
    return is_auto ? ParseAutoConfig(settings.node) : replica::ParseNodeConfig(settings.node);
  if (is_auto || !settings.join.empty() || !settings.node.initial_cluster.empty()) {
    const char* const other = settings.join.empty() ? "--initial-cluster" : "--join";
    return absl::InvalidArgumentError(absl::StrCat("--discovery-srv conflicts with ",
                                                   is_auto ? "--initial-cluster-state auto" : other,
                                                   ": leave one out"));
  }
  return DiscoverConfigBlocking(settings.node, settings.discovery_srv, settings.discovery_srv_name);
}

absl::StatusOr<replica::NodeConfig> NodeConfigOf(ServeSettings settings,
                                                 const std::optional<replica::Identity>& identity,
                                                 std::vector<std::string>& ignored) {
  const bool is_auto = IsStateAuto(settings);
  if (is_auto) settings.node.initial_cluster_state = "existing";
  if (!identity) return FirstConfigOf(settings, is_auto);
  if (!settings.discovery_srv.empty()) ignored.emplace_back("--discovery-srv");
  ASSIGN_OR_RETURN(replica::NodeConfig config,
                   replica::ParseRestartConfig(settings.node, *identity));
  if (config.is_new_cluster && !settings.node.initial_cluster.empty()) {
    const auto typed = replica::ParseMembership(settings.node);
    if (!typed.ok() || typed->node.members != config.node.members)
      ignored.emplace_back("--initial-cluster (the members come from the data directory)");
  }
  return config;
}

absl::Status PlanMachine(ServeSettings settings, ServePlan& plan) {
  plan.machine = settings.machine;
  plan.config.node.skip_entries = settings.machine.skip_entries;
  plan.config.node.replay.accepted = settings.machine.accepted_replays;
  return CheckSettings(ResourceTable(settings));
}

absl::StatusOr<std::string> StandbyTargetOf(const ServeSettings& settings, const HostFacts& host) {
  std::string url = settings.standby_of;
  if (url.empty()) return url;
  if (NamesEtcd(url)) {
    if (settings.may_follow_etcd) return "";
    return absl::InvalidArgumentError("--standby-of: only `lockstep serve` can follow etcd");
  }
  // Each member builds the new cluster's first state by itself, so all must know the same members.
  const bool joins = !settings.join.empty() || settings.node.initial_cluster_state != "new";
  if (!host.identity && (joins || settings.force_new_cluster)) {
    return absl::InvalidArgumentError(
        "--standby-of founds a new cluster with the members of --initial-cluster: leave out "
        "--join, "
        "--initial-cluster-state and --force-new-cluster");
  }
  if (!url.ends_with('/')) url += '/';
  const absl::Status checked = CheckLocationBlocking(url, host.inputs);
  if (checked.ok()) return url;
  return absl::InvalidArgumentError(absl::StrCat("--standby-of: ", checked.message()));
}

std::string DataDirOf(const ServeSettings& settings, const std::string& ending) {
  return settings.data_dir.empty() ? settings.node.name + ending : settings.data_dir;
}

}  // namespace

HostFacts ReadHostFactsBlocking(const ServeSettings& settings, const std::string& ending) {
  // Serve reads the identity again under the directory's lock, and reports an unreadable one.
  return {{ReadMachineMemory(), ReadMemoryLimit()},
          ReadCoreLimit(),
          ReadIdentityBlocking(DataDirOf(settings, ending)).value_or(std::nullopt)};
}

absl::StatusOr<ServePlan> PlanOf(const ServeSettings& settings, const std::string& ending) {
  return PlanOf(settings, ending, ReadHostFactsBlocking(settings, ending));
}

absl::StatusOr<ServePlan> PlanOf(const ServeSettings& settings, const std::string& ending,
                                 const HostFacts& host) {
  ServePlan plan;
  ASSIGN_OR_RETURN(plan.log_level, ParseLogLevel(settings.log_level));
  ASSIGN_OR_RETURN(plan.log_format, ParseLogFormat(settings.log_format));
  ASSIGN_OR_RETURN(plan.telemetry, TelemetryOptionsOf(settings.telemetry, host.inputs));
  ASSIGN_OR_RETURN(plan.log_outputs, ParseLogOutputs(settings.log_outputs));
  plan.data_dir = DataDirOf(settings, ending);
  plan.ignored = settings.ignored;
  ASSIGN_OR_RETURN(plan.config, NodeConfigOf(settings, host.identity, plan.ignored));
  RETURN_IF_ERROR(PlanMachine(settings, plan));
  ASSIGN_OR_RETURN(plan.memory, PlanMemory(settings.memory_limit, plan.config.shards, host.memory));
  ASSIGN_OR_RETURN(plan.join, JoinOf(settings));
  RETURN_IF_ERROR(PlanDialingTls(settings, plan));
  ASSIGN_OR_RETURN(plan.client_threads,
                   ParseClientThreads(settings.client_threads, host.cores, plan.config.shards));
  ASSIGN_OR_RETURN(plan.backup_schedules, PlanBackupsBlocking(settings.backups, plan, host.inputs));
  plan.backup_key_file = settings.backups.key_file;
  plan.is_state_auto = IsStateAuto(settings);
  if (plan.is_state_auto) plan.config.node.bootstrap_peers = BootstrapPeers(settings, plan.config);
  plan.wal_dir = settings.wal_dir;
  ASSIGN_OR_RETURN(plan.master_keys,
                   ReadMasterKeysBlocking(settings.encryption, plan.data_dir, plan.wal_dir));
  plan.is_encrypted = plan.master_keys.current.has_value();
  if (plan.is_encrypted) plan.encryption_key_file = settings.encryption.key_file;
  RETURN_IF_ERROR(CheckLogger(settings.logger, plan.ignored));
  NoteUnusedAutoTls("", settings.node.client_tls, plan.ignored);
  NoteUnusedAutoTls("peer-", settings.node.peer_tls, plan.ignored);
  plan.only_checks = settings.check_config || settings.check_restart;
  plan.checks_restart = settings.check_restart;
  plan.config.node.zone = settings.zone;
  plan.shared_settings = settings.shared;
  plan.forces_new_cluster = settings.force_new_cluster;
  plan.holds_outbox = settings.hold_outbox;
  ASSIGN_OR_RETURN(plan.standby_of, StandbyTargetOf(settings, host));
  plan.open_ports = FindOpenPorts(settings.node, plan.config);
  return plan;
}

std::string Describe(const ServePlan& plan) {
  std::string text =
      absl::StrCat("the configuration is good: member ", plan.config.node.name, " of ",
                   plan.config.node.members.size(), ", data in ", plan.data_dir, "\n");
  if (!plan.ignored.empty()) {
    absl::StrAppend(&text, "without effect: ", absl::StrJoin(plan.ignored, ", "), "\n");
  }
  return text;
}

}  // namespace lockstep::server
