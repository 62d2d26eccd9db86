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
  AddStoreFlags();
  flags_.Add({{"join-user", &settings.join_user, false,
               "root:PASSWORD for --join, if authentication is enabled"}},
             "initial-cluster-token");
  flags_.Add({{"max-concurrent-streams", &kv_.max_concurrent_streams, false,
               "Maximum concurrent calls per client (default or 0: 4096)"}},
             "max-client-connections");
  flags_.Add({{"grpc-keepalive-interval", &kv_.keepalive_interval, false,
               "Idle time before a client is sent a keepalive ping (default or 0: 1m)"}},
             "warning-apply-duration");
  flags_.Add({{"grpc-keepalive-timeout", &kv_.keepalive_timeout, false,
               "Timeout for the reply to a keepalive ping (default or 0: 20s)"}},
             "warning-apply-duration");
  // (What it was called before etcd 3.6.)
  flags_.Add({{"experimental-warning-apply-duration", &settings.node.slow_apply}}, "log-level");
  server::AddTelemetryFlags(flags_, "experimental-");
  flags_.Add({{"metrics", &kv_.metrics, false,
               "basic, or extensive to add call latencies to /metrics (default: basic)"}},
             "log-level");
  // (What it was called until etcd 3.4.)
  flags_.Add({{"log-output", &settings.log_outputs}}, "debug");
  flags_.Add({{"logger", &settings.logger, false,
               "etcd's logger; use --log-format instead (default: zap)"}},
             "debug");
  for (const EtcdFlag& flag : EtcdOnlyFlags())
    flags_.Add({{flag.name, std::nullopt, flag.is_switch}});
}

void EtcdServeFlags::AddStoreFlags() {
  std::vector<server::ServeFlags::Flag> flags;
  flags.push_back({"max-request-bytes", &kv_.max_request_bytes, false,
                   "Size limit of one client request (default: 1572864)"});
  flags.push_back({"max-response-bytes", &kv_.max_response_bytes, false,
                   "Size limit of one response (default: 1/12 of the memory, at most 2 GiB)"});
  flags.push_back({"max-txn-ops", &kv_.max_txn_ops, false,
                   "Maximum operations per transaction, up to 1024 (default: 128)"});
  flags.push_back(
      {"quota-backend-bytes", &kv_.quota_backend_bytes, false,
       "Storage quota, above which puts are rejected; negative disables it (default or 0: 2 GiB)"});
  flags.push_back({"auth-token", &kv_.auth_token, false,
                   "Auth token type: simple, or jwt,OPTION=... (default: simple)"});
  flags.push_back(
      {"auth-token-ttl", &kv_.auth_token_ttl, false,
       "Lifetime of simple tokens in seconds (default: 0, until the password changes)"});
  flags.push_back({"bcrypt-cost", &kv_.bcrypt_cost, false,
                   "bcrypt cost for new passwords, 4 to 31 (default: 10)"});
  flags.push_back({"audit-log", &kv_.audit_log, true,
                   "Record who changes what in audit.log in the data directory"});
  flags.push_back({"user-rate-limit", &kv_.user_rate_limit, false,
                   "Per-user limit of requests per second on this member (default: 0, no limit)"});
  flags.push_back({"user-space-limit", &kv_.user_space_limit, false,
                   "Per-user storage quota in bytes, counted over all keys the user can write "
                   "(default: 0, no limit)"});
  flags.push_back({"auto-compaction-retention", &kv_.auto_compaction_retention, false,
                   "History to keep: hours, a duration such as 30m, or a revision count (default: "
                   "0, keep all)"});
  flags.push_back({"auto-compaction-mode", &kv_.auto_compaction_mode, false,
                   "periodic retains by time, revision by count (default: periodic)"});
  // (Its name until 3.5, and since.)
  for (const char* const name :
       {"experimental-watch-progress-notify-interval", "watch-progress-notify-interval"}) {
    flags.push_back(
        {name, &kv_.watch_progress_notify_interval, false,
         "Interval of progress notifications to idle watches that request them (default: 10m)"});
  }
  for (const char* const prefix : {"", "experimental-"}) {
    flags.push_back(
        {absl::StrCat(prefix, "corrupt-check-time"), &kv_.corrupt_check_time, false,
         "Interval of corruption checks that compare all members' keys (default: 0s, never)"});
    flags.push_back({absl::StrCat(prefix, "initial-corrupt-check"), &kv_.initial_corrupt_check,
                     true, "Run a corruption check after this member starts"});
    flags.push_back({absl::StrCat(prefix, "compact-hash-check-enabled"), &has_hash_check_, true});
    flags.push_back({absl::StrCat(prefix, "compact-hash-check-time"), &hash_check_time_});
  }
  flags.push_back(
      {"feature-gates", &feature_gates_, false,
       "etcd's feature gates: InitialCorruptCheck=true,CompactHashCheck=true (default: none)"});
  flags.push_back({"enable-grpc-gateway", &kv_.enable_grpc_gateway, true,
                   "Serve the JSON gateway at /v3/ (default: true)"});
  flags.push_back(
      {"cors", &kv_.cors, false, "Comma-separated origins allowed by CORS (default: *)"});
  flags.push_back({"host-whitelist", &kv_.host_whitelist, false,
                   "Host header values accepted in HTTP requests without TLS (default: *)"});
  flags_.Add(flags, "shards");
}

void EtcdServeFlags::AddTo(CLI::App& app) {
  flags_.AddTo(app);
  app.set_version_flag("--version", VersionText(), "Print version information");
}

absl::Status EtcdServeFlags::ApplyFeatureGates() {
  std::map<std::string, bool> gates;
  for (const absl::string_view item : absl::StrSplit(feature_gates_, ',', absl::SkipWhitespace())) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(item, absl::MaxSplits('=', 1));
    const std::optional<bool> is_on =
        ParseGoBool(std::string(absl::StripAsciiWhitespace(parts.second)));
    if (!is_on) {
      return server::BadFlag(
          flags_.Find("feature-gates")->source,
          absl::StrCat("--feature-gates '", item, "' is not NAME=true or NAME=false"));
    }
    gates[std::string(absl::StripAsciiWhitespace(parts.first))] = *is_on;
  }
  // AllAlpha sorts first, so a gate that is named overrides it.
  for (const auto& [name, is_on] : gates) {
    if (name == "AllAlpha") {
      kv_.initial_corrupt_check |= is_on;
      has_hash_check_ |= is_on;
    } else if (name == "InitialCorruptCheck") {
      kv_.initial_corrupt_check = is_on;
    } else if (name == "CompactHashCheck") {
      has_hash_check_ = is_on;
    } else if (!is_on || (name != "LeaseCheckpoint" && name != "LeaseCheckpointPersist")) {
      // Leases always keep their remaining time, which is what those two ask for.
      flags_.settings().ignored.push_back(absl::StrCat("--feature-gates ", name));
    }
  }
  const auto check = kv::CorruptionCheckPolicyOf(kv_);
  if (has_hash_check_ && check.ok() && check->interval == Duration(0))
    kv_.corrupt_check_time = hash_check_time_;
  return absl::OkStatus();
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
    const server::ServeFlags::Flag& flag = *flags_.Find(unused.name);
    if (!flag.value || flag.value->empty()) continue;
    const std::string promise = BrokenPromise(flag.name, *flag.value, node);
    if (!promise.empty()) {
      absl::Status error = server::BadFlag(
          flag.source, absl::StrCat("--", flag.name, " is not supported: ", promise));
      if (!flag.name.starts_with("discovery")) return error;
      settings.bootstrap_error.Update(error);
    }
    settings.ignored.push_back("--" + flag.name);
  }
  return absl::OkStatus();
}

absl::StatusOr<server::ServePlan> EtcdServeFlags::Plan(const std::vector<std::string>& environment,
                                                       const std::string& ending) {
  RETURN_IF_ERROR(flags_.Resolve(environment));
  RETURN_IF_ERROR(ApplyFeatureGates());
  RETURN_IF_ERROR(Settle());
  ASSIGN_OR_RETURN(server::ServePlan plan, server::PlanOf(flags_.settings(), ending));
  RETURN_IF_ERROR(kv::Check(kv_));
  kv_.memory_bytes = plan.memory.limit;
  plan.fences_out_etcd = true;
  // As etcd, a node starts with any number.
  const auto request_bytes = static_cast<int64_t>(kv::RequestBytesMax(kv_));
  if (kv_.max_request_bytes > request_bytes) {
    plan.ignored.push_back(absl::StrCat("--max-request-bytes ", kv_.max_request_bytes,
                                        " (the most is ", request_bytes, ")"));
  }
  return plan;
}

}  // namespace lockstep::cli
