#include "cli/serve/etcd_serve_flags.h"

#include <CLI/CLI.hpp>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/command.h"
#include "cli/serve/etcd_flags.h"
#include "framework/arguments/go_values.h"
#include "framework/base/status_macros.h"
#include "server/config/serve_plan.h"

namespace lockstep::cli {

EtcdServeFlags::EtcdServeFlags() {
  server::ServeSettings& settings = flags_.settings();
  flags_.Add("Member", {{"join-user", &settings.join_user,
                         "root:PASSWORD for --join, if authentication is enabled"}});
  flags_.Add("Logs and traces",
             {{"logger", &settings.logger, "etcd's logger; use --log-format instead"}});
  flag("config-file").row.help += "; other flags and variables are then ignored";
}

void EtcdServeFlags::AddEtcdFlags() {
  kv::KvSettings unused;
  for (const auto& row : kv::KvTable(unused))
    flags_.Accept(row.name, std::holds_alternative<bool*>(row.value));
  for (const EtcdFlag& only : EtcdOnlyFlags()) flags_.Accept(only.name, only.is_switch);

  // The names in etcd 3.4 and 3.5.
  flags_.AddAlias("log-output", "log-outputs");
  for (const auto& row : server::TelemetryTable(flags_.settings().telemetry))
    flags_.AddAlias("experimental-" + row.name, row.name);
  for (const char* const name :
       {"warning-apply-duration", "watch-progress-notify-interval", "corrupt-check-time",
        "initial-corrupt-check", "compact-hash-check-enabled", "compact-hash-check-time"}) {
    flags_.AddAlias(absl::StrCat("experimental-", name), name);
  }
}

void EtcdServeFlags::Retype(const EtcdServeFlags& parsed, server::NextProgram next) {
  AddEtcdFlags();
  flags_.Retype(parsed.flags_, next);
}

void EtcdServeFlags::AddTo(CLI::App& app) {
  AddEtcdFlags();
  flags_.AddTo(app);
  app.set_version_flag("--version", VersionText(), "Print version information");
}

absl::Status EtcdServeFlags::Settle() {
  server::ServeSettings& settings = flags_.settings();
  // etcd wants to be told what to advertise only by whoever types flags, and takes "nothing" for an
  // answer.
  const bool says_nothing =
      flags_.Find("advertise-client-urls")->value || !settings.config_file.empty();
  replica::NodeSettings& node = settings.node;
  if (node.advertise_client_urls.empty() && says_nothing) {
    node.advertise_client_urls = node.listen_client_urls;
  }
  for (const EtcdFlag& unused : EtcdOnlyFlags()) {
    const server::ServeFlags::Flag& given = flag(unused.name);
    if (!given.value || given.value->empty()) continue;
    const std::string promise = BrokenPromise(unused.name, *given.value);
    if (promise.empty()) continue;
    absl::Status error = server::BadFlag(
        given.source, absl::StrCat("--", unused.name, " is not supported: ", promise));
    if (!unused.name.starts_with("discovery")) return error;
    settings.bootstrap_error.Update(error);
  }
  return absl::OkStatus();
}

absl::StatusOr<server::ServePlan> EtcdServeFlags::Plan(const std::vector<std::string>& environment,
                                                       const std::string& ending) {
  RETURN_IF_ERROR(flags_.Resolve(environment));
  RETURN_IF_ERROR(Settle());
  ASSIGN_OR_RETURN(server::ServePlan plan, server::PlanOf(flags_.settings(), ending));
  plan.fences_out_etcd = true;
  return plan;
}

KvServeFlags::KvServeFlags() {
  node_.settings().may_follow_etcd = true;
  node_.Add("Key-value store", kv::KvTable(kv_));
  node_.Add("Standby of etcd",
            {{"standby-user", &etcd_user_, "root:PASSWORD at etcd, if authentication is enabled"},
             {"standby-cacert", &etcd_tls_.ca_file, "CA certificates for verifying etcd, PEM"},
             {"standby-cert", &etcd_tls_.cert_file, "Client certificate for etcd, PEM"},
             {"standby-key", &etcd_tls_.key_file, "Private key for --standby-cert, PEM"}});
}

absl::StatusOr<std::optional<client::Settings>> KvServeFlags::ResolveEtcdBlocking() {
  const std::string& urls = node_.settings().standby_of;
  if (!server::NamesEtcd(urls)) return std::nullopt;
  const size_t colon = etcd_user_.find(':');
  if (!etcd_user_.empty() && colon == std::string::npos)
    return absl::InvalidArgumentError("--standby-user has no password: write root:PASSWORD");
  if (etcd_tls_.cert_file.empty() != etcd_tls_.key_file.empty())
    return absl::InvalidArgumentError("--standby-cert and --standby-key need each other");
  if (!etcd_tls_.cert_file.empty() && node_.settings().node.client_tls.trusted_ca_file.empty()) {
    return absl::InvalidArgumentError(
        "--standby-cert: etcd serves only clients with a certificate, and this member would serve "
        "its keys to anybody. Give it https URLs, --client-cert-auth and --trusted-ca-file too");
  }
  lockstep::Client::Options options;
  options.endpoints = {urls};
  options.tls = etcd_tls_;
  options.discovers_members = false;
  // Without a colon, both parts are empty.
  absl::StatusOr<client::Settings> etcd =
      client::ResolveKvSettings(options, etcd_user_.substr(0, colon), etcd_user_.substr(colon + 1));
  if (etcd.ok()) return *std::move(etcd);
  return absl::InvalidArgumentError(absl::StrCat("--standby-of: ", etcd.status().message()));
}

absl::Status KvServeFlags::ApplyFeatureGates(std::vector<std::string>& ignored) {
  std::map<std::string, bool> gates;
  for (const absl::string_view item :
       absl::StrSplit(kv_.feature_gates, ',', absl::SkipWhitespace())) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(item, absl::MaxSplits('=', 1));
    const std::optional<bool> is_on =
        ParseGoBool(std::string(absl::StripAsciiWhitespace(parts.second)));
    if (!is_on) {
      return server::BadFlag(
          node_.flag("feature-gates").source,
          absl::StrCat("--feature-gates '", item, "' is not NAME=true or NAME=false"));
    }
    gates[std::string(absl::StripAsciiWhitespace(parts.first))] = *is_on;
  }
  // AllAlpha sorts first, so a gate that is named overrides it.
  for (const auto& [name, is_on] : gates) {
    if (name == "AllAlpha") {
      kv_.initial_corrupt_check |= is_on;
      kv_.has_hash_check |= is_on;
    } else if (name == "InitialCorruptCheck") {
      kv_.initial_corrupt_check = is_on;
    } else if (name == "CompactHashCheck") {
      kv_.has_hash_check = is_on;
    } else if (!is_on || (name != "LeaseCheckpoint" && name != "LeaseCheckpointPersist")) {
      // Leases always keep their remaining time, which is what those two ask for.
      ignored.push_back(absl::StrCat("--feature-gates ", name));
    }
  }
  const auto check = kv::CorruptionCheckPolicyOf(kv_);
  if (kv_.has_hash_check && check.ok() && check->interval == Duration(0))
    kv_.corrupt_check_time = kv_.hash_check_time;
  return kv::Check(kv_);
}

absl::StatusOr<server::ServePlan> KvServeFlags::Plan(const std::vector<std::string>& environment) {
  ASSIGN_OR_RETURN(server::ServePlan plan, node_.Plan(environment, ".lockstep"));
  RETURN_IF_ERROR(ApplyFeatureGates(plan.ignored));
  kv_.memory_bytes = plan.memory.limit;
  // As etcd, a node starts with any number.
  const auto request_bytes = static_cast<int64_t>(kv::RequestBytesMax(kv_));
  if (kv_.max_request_bytes > request_bytes) {
    plan.ignored.push_back(absl::StrCat("--max-request-bytes ", kv_.max_request_bytes,
                                        " (the most is ", request_bytes, ")"));
  }
  return plan;
}

}  // namespace lockstep::cli
