#include "workloads/components/node/flag_rules.h"

#include <array>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "workloads/components/node/simulated_inputs.h"

namespace lockstep::components {
namespace {

using absl::StrCat;
using FlagEffects = std::map<std::string, std::string>;

constexpr char kSwitch[] = "true>1|T>1|1|false>0|0";
constexpr char kCount[] = "0|1|0x10>16|9223372036854775807";
constexpr char kNoCount[] = "-1|1.5|9223372036854775808";
constexpr char kTracing[] = "enable-distributed-tracing=true";

constexpr FlagRule kFlagRules[] = {
    {"join", "", "http://n1:2379|http://n1:2379,http://n2:2379", "http://n1|http://n1:x"},
    {"zone", "", "|a|EU-1_b.c|a23456789012345678901234567890123456789012345678901234567890123",
     "a b|a/b|a234567890123456789012345678901234567890123456789012345678901234"},
    {"data-dir", "default.lockstep", "/d|/a b"},
    {"wal-dir", "", "|/w"},
    {"check-config", "0", kSwitch, "yep", "check-restart=false"},
    {"check-restart", "0", kSwitch, "yep"},
    // In MiB: the limit, the log's two sizes, requests, responses and their excess. Then streams.
    {"memory-limit", "1536 12 48 96 32 48 98304",
     "auto>1536 12 48 96 32 48 98304|0>1536 12 48 96 32 48 98304|256MiB>256 4 16 16 8 8 16384|"
     "0.75Gi>768 6 24 48 16 24 49152|1GB>953 7 29 59 19 29 61035|"
     "1048576TiB>1099511627776 24 96 96 32 256 100000",
     "268435455|-1|much|999999999i|1048577TiB"},
    {"client-threads", "2", "auto>2|0|1|3|64", "-1|65|many"},
    {"fiber-stack-bytes", "262144", "0>262144|262144|268435456", "-1|262143|268435457"},
    {"divergence-check-interval", "250", "0|1ns>1|20ms>20|1h>3600000|inf>1000000000000",
     "-1ns|1|often"},
    {"peer-client-cert-file", "", "c", "",
     "peer-client-key-file=k|peer-cert-file=p|peer-key-file=q|peer-trusted-ca-file=t"},
    {"peer-client-key-file", "", "k", "",
     "peer-client-cert-file=c|peer-cert-file=p|peer-key-file=q|peer-trusted-ca-file=t"},
    {"client-cert-file", "", "c", "|", "client-key-file=k|join=http://n1:2379"},
    {"client-key-file", "", "k", "|", "client-cert-file=c|join=http://n1:2379"},
    {"log-level", "info", ">info|debug|info|warn|error|fatal>error", "loud", "debug=false"},
    {"debug", "info", "true>debug|false>error", "yep", "log-level=error"},
    {"log-outputs", "stderr",
     ">stderr|default,systemd/journal>stderr|stdout, file:///l,/l>stdout,/l",
     "/l/|file://|udp://l"},
    {"log-format", "auto", "auto|json|text|console>text", "xml"},
    {"warning-unary-request-duration", "300000000", "0>300000000|1ns>1|inf>3153600000000000000",
     "-1ns"},
    {"enable-distributed-tracing", "0", kSwitch, "yep"},
    {"distributed-tracing-address", "",
     ">localhost:4317|server:1|http://server:1>server:1|https://server/t?k>https://server/t",
     "server|https://server:1", kTracing},
    {"distributed-tracing-service-name", "", "|shop", "", kTracing},
    {"distributed-tracing-instance-id", "", "|i", "", kTracing},
    {"distributed-tracing-sampling-rate", "0", "0|1|1000000", "-1|1000001", kTracing},
    {"backup-target", "", "/b>default=/b/|/b=c/,nas=/n>default=/b=c/,nas=/n/",
     "/a,/b|nas=|a b=/b|ftp://b", "backup-unencrypted=true"},
    {"backup-schedule", "",
     "a:every=1s>a=every=1s|a:every=1d:keep=1,b:every=1h>a=every=24h:keep=1,b=every=1h",
     "a|a:every=0s|a:every=1h:target=x|a:every=1h,a:every=2h",
     "backup-target=/b|backup-unencrypted=true"},
    {"backup-unencrypted", "0", "true>1", "false", "backup-target=/b"},
    {"standby-of", "", "|/b>/b/|/a b/", "ftp://b|http://b:1", "force-new-cluster=false"},
    {"force-new-cluster", "0", kSwitch, "yep"},
    {"skip-entry", "", "|9:1:00000000,9:2:00000000"},
    {"accept-replay", "", "|build:1,build:2"},
    {"max-request-bytes", "0", kCount, kNoCount},
    {"quota-backend-bytes", "0", "-1|0|1|9223372036854775807", "1GB"},
    {"user-rate-limit", "0", kCount, kNoCount},
    {"audit-log", "0", kSwitch, "yep"},
    {"cors", "", "*|http://a, https://b:1>http://a,https://b:1", "a|http://a/"},
    {"host-whitelist", "", "*|a, b>a,b"},

    // These have no allowed value here. They need a real key file (tests/e2e/encryption.py and
    // backup_schedules.py), a real YAML file (tests/cli/serve_flags_test.cc), or DNS
    // (tests/e2e/bootstrap.py).
    {"encryption-key-file", "", ""},
    {"previous-encryption-key-file", "", ""},
    {"disable-encryption", "", "", "true"},
    {"audit-log-unencrypted", "", "", "yep"},
    {"backup-key-file", "", ""},
    {"config-file", "", ""},
    {"discovery-srv", "", ""},
    {"discovery-srv-name", "", ""},
};

std::string WithCommas(const std::vector<std::string>& all) { return absl::StrJoin(all, ","); }

std::string WithCommas(const std::map<std::string, std::string>& all) {
  return absl::StrJoin(all, ",", absl::PairFormatter("="));
}

std::string DescribeBudgets(const server::ServePlan& plan, const replica::NodeOptions& node) {
  const edge::GrpcBudgetLimits& budget = node.client_port.budget;
  std::string text;
  for (const uint64_t bytes :
       {plan.memory.limit, node.log_bytes_retained, node.log_bytes_max, budget.request_bytes_max,
        budget.response_bytes_max, budget.overflow_bytes_max})
    absl::StrAppend(&text, bytes >> 20, " ");
  return StrCat(text, budget.streams.calls_max);
}

void AddLogEffects(const server::ServePlan& plan, const telemetry::Options& options,
                   FlagEffects& effects) {
  effects["log-level"] = effects["debug"] =
      std::array{"debug", "info", "warn", "error"}.at(static_cast<size_t>(plan.log_level));
  effects["log-outputs"] = WithCommas(plan.log_outputs);
  effects["log-format"] =
      std::array{"json", "text", "auto"}.at(static_cast<size_t>(plan.log_format));
  effects["warning-unary-request-duration"] = StrCat(options.slow_request.count());
  effects["enable-distributed-tracing"] = StrCat(options.tracing.has_value());
  const auto tracing = options.tracing.value_or(telemetry::TracingOptions());
  effects["distributed-tracing-address"] = tracing.collector;
  effects["distributed-tracing-service-name"] = tracing.service_name;
  effects["distributed-tracing-instance-id"] = tracing.instance_id;
  effects["distributed-tracing-sampling-rate"] = StrCat(tracing.samples_per_million);
}

void AddDialingEffects(const server::ServePlan& plan, FlagEffects& effects) {
  if (plan.config.peer_dial_tls) {
    effects["peer-client-cert-file"] = plan.config.peer_dial_tls->certificate_file;
    effects["peer-client-key-file"] = plan.config.peer_dial_tls->key_file;
  }
  if (!plan.join) return;
  effects["join"] = WithCommas(plan.join->endpoints);
  effects["client-cert-file"] = plan.join->certificate_file;
  effects["client-key-file"] = plan.join->key_file;
}

void AddLimitEffects(const ClientLimits& limits, FlagEffects& effects) {
  effects["max-request-bytes"] = StrCat(limits.request_bytes);
  effects["quota-backend-bytes"] = StrCat(limits.quota_bytes);
  effects["user-rate-limit"] = StrCat(limits.user_rate);
  effects["audit-log"] = StrCat(limits.audit_log);
  effects["cors"] = WithCommas(limits.origins);
  effects["host-whitelist"] = WithCommas(limits.hosts);
}

}  // namespace

std::span<const FlagRule> FlagRules() { return kFlagRules; }

server::HostFacts HostOfFlagRules() {
  return {{uint64_t{8} << 30, uint64_t{2} << 30},
          4,
          std::nullopt,
          SimulatedInputs({{kSimulatedTrustFile, "CA"}})};
}

FlagEffects EffectsOfFlags(const ParsedFlags& flags, const replica::NodeOptions& node) {
  const server::ServePlan& plan = flags.plan;
  const backups::SchedulerOptions& backups = plan.backup_schedules;
  const replica::ReplicaOptions group = replica::CommonReplicaOptions(node);
  FlagEffects effects;
  effects["zone"] = node.zone;
  effects["data-dir"] = plan.data_dir;
  effects["wal-dir"] = plan.wal_dir;
  effects["check-config"] = StrCat(plan.only_checks);
  effects["check-restart"] = StrCat(plan.checks_restart);
  effects["memory-limit"] = DescribeBudgets(plan, node);
  effects["client-threads"] = StrCat(plan.client_threads);
  effects["fiber-stack-bytes"] = StrCat(node.fiber_stack_bytes);
  effects["divergence-check-interval"] =
      StrCat(replica::CommonShardOptions(node).divergence_check_interval / Milliseconds(1));
  effects["backup-target"] = WithCommas(backups.targets);
  effects["backup-schedule"] = WithCommas(backups.schedules);
  effects["backup-unencrypted"] = StrCat(!backups.targets.empty() && !backups.key);
  effects["standby-of"] = plan.standby_of;
  effects["force-new-cluster"] = StrCat(plan.forces_new_cluster);
  effects["skip-entry"] = WithCommas(group.skip_entries);
  effects["accept-replay"] = WithCommas(group.replay.accepted);
  AddLogEffects(plan, *node.telemetry, effects);
  AddDialingEffects(plan, effects);
  AddLimitEffects(flags.limits, effects);
  return effects;
}

}  // namespace lockstep::components
