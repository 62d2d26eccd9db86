// What etcd 3.4 to 3.6 starts with starts here: on the command line, as a variable and in a file.
#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <fstream>
#include <memory>
#include <sstream>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "cli/serve/etcd_serve_flags.h"
#include "framework/arguments/arguments.h"
#include "framework/base/status_macros.h"

namespace lockstep::cli {
namespace {

using Words = std::vector<std::string>;

struct KvPlan final : server::ServePlan {
  kv::KvSettings kv;
};

absl::StatusOr<KvPlan> Read(const Words& words, const Words& environment = {}) {
  CLI::App app("", "serve");
  KvServeFlags flags;
  flags.AddTo(app);
  std::ostringstream output;
  std::ostringstream errors;
  if (ParseArguments(app, words, output, errors)) return absl::InvalidArgumentError(errors.str());
  ASSIGN_OR_RETURN(const server::ServePlan plan, flags.Plan(environment));
  return KvPlan{plan, flags.kv()};
}

absl::StatusOr<KvPlan> ReadFile(const std::string& yaml, Words words = {}) {
  const std::string path = testing::TempDir() + "/node.yml";
  std::ofstream(path, std::ios::binary) << yaml;
  words.push_back("--config-file=" + path);
  return Read(words);
}

std::string VariableOf(const std::string& flag) {
  return "ETCD_" + absl::AsciiStrToUpper(absl::StrReplaceAll(flag, {{"-", "_"}}));
}

std::string Ignored(const KvPlan& plan) { return absl::StrJoin(plan.ignored, ", "); }

// All flags of etcd 3.4, 3.5 and 3.6, by their types in Go.
constexpr char kSwitches[] =
    "auto-tls client-cert-auth cluster-active-size cluster-remove-delay cluster-sync-interval "
    "config debug discovery-insecure-skip-tls-verify discovery-insecure-transport "
    "enable-distributed-tracing enable-grpc-gateway enable-log-rotation enable-pprof enable-v2 "
    "experimental-compact-hash-check-enabled experimental-enable-distributed-tracing "
    "experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist "
    "experimental-initial-corrupt-check experimental-memory-mlock "
    "experimental-peer-skip-client-san-verification experimental-stop-grpc-service-on-defrag "
    "experimental-txn-mode-write-with-shared-buffer force force-new-cluster "
    "initial-election-tick-advance max-result-buffer max-retry-attempts memory-mlock "
    "next-cluster-version-compatible peer-auto-tls peer-client-cert-auth peer-election-timeout "
    "peer-heartbeat-interval peer-skip-client-san-verification pre-vote retry-interval snapshot "
    "socket-reuse-address socket-reuse-port strict-reconfig-check unsafe-no-fsync v vv";
constexpr char kDurations[] =
    "backend-batch-interval compact-hash-check-time compaction-sleep-interval "
    "corrupt-check-time discovery-dial-timeout discovery-keepalive-time "
    "discovery-keepalive-timeout discovery-request-timeout downgrade-check-time "
    "experimental-compact-hash-check-time experimental-compaction-sleep-interval "
    "experimental-corrupt-check-time experimental-downgrade-check-time "
    "experimental-warning-apply-duration experimental-warning-unary-request-duration "
    "experimental-watch-progress-notify-interval grpc-keepalive-interval "
    "grpc-keepalive-min-time grpc-keepalive-timeout raft-read-timeout raft-write-timeout "
    "warning-apply-duration warning-unary-request-duration watch-progress-notify-interval";
constexpr char kNumbers[] =
    "auth-token-ttl backend-batch-limit bcrypt-cost bootstrap-defrag-threshold-megabytes "
    "compaction-batch-limit distributed-tracing-sampling-rate election-timeout "
    "experimental-bootstrap-defrag-threshold-megabytes experimental-compaction-batch-limit "
    "experimental-distributed-tracing-sampling-rate experimental-snapshot-catchup-entries "
    "heartbeat-interval max-concurrent-streams max-learners max-request-bytes max-snapshots "
    "max-txn-ops max-wals proxy-dial-timeout proxy-failure-wait proxy-read-timeout "
    "proxy-refresh-interval proxy-write-timeout quota-backend-bytes self-signed-cert-validity "
    "snapshot-catchup-entries snapshot-count";
// With values that etcd starts with.
const std::vector<std::pair<std::string, std::string>> kTexts = {
    {"advertise-client-urls", "http://127.0.0.1:2379"},
    {"auth-token", "simple"},
    {"auto-compaction-mode", "periodic"},
    {"auto-compaction-retention", "1"},
    {"backend-bbolt-freelist-type", "map"},
    {"cert-file", "c.pem"},
    {"cipher-suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"},
    {"client-cert-allowed-hostname", "a.example"},
    {"client-cert-file", "c.pem"},
    {"client-crl-file", "r.pem"},
    {"client-key-file", "k.pem"},
    {"cors", "*"},
    {"data-dir", "d"},
    {"discovery-cacert", "ca.pem"},
    {"discovery-cert", "c.pem"},
    {"discovery-fallback", "proxy"},
    {"discovery-key", "k.pem"},
    {"discovery-password", "p"},
    {"discovery-proxy", "http://127.0.0.1:1"},
    {"discovery-user", "u"},
    {"distributed-tracing-address", "localhost:4317"},
    {"distributed-tracing-instance-id", "i"},
    {"distributed-tracing-service-name", "s"},
    {"experimental-backend-bbolt-freelist-type", "map"},
    {"experimental-distributed-tracing-address", "localhost:4317"},
    {"experimental-distributed-tracing-instance-id", "i"},
    {"experimental-distributed-tracing-service-name", "s"},
    {"experimental-enable-v2v3", "/v2"},
    {"feature-gates", "CompactHashCheck=true"},
    {"host-whitelist", "*"},
    {"initial-advertise-peer-urls", "http://localhost:2380"},
    {"initial-cluster", "default=http://localhost:2380"},
    {"initial-cluster-state", "existing"},
    {"initial-cluster-token", "t"},
    {"key-file", "k.pem"},
    {"listen-client-http-urls", "http://127.0.0.1:2382"},
    {"listen-metrics-urls", "http://127.0.0.1:2381"},
    {"listen-peer-urls", "http://127.0.0.1:2380"},
    {"log-format", "console"},
    {"log-level", "WARN"},
    {"log-output", "stderr"},
    {"log-outputs", "stderr"},
    {"log-package-levels", "etcdserver=DEBUG"},
    {"log-rotation-config-json", "{\"maxsize\": 100}"},
    {"logger", "zap"},
    {"metrics", "extensive"},
    {"name", "default"},
    {"peer-cert-allowed-cn", "n1"},
    {"peer-cert-allowed-hostname", "n1.example"},
    {"peer-cert-file", "c.pem"},
    {"peer-client-cert-file", "c.pem"},
    {"peer-client-key-file", "k.pem"},
    {"peer-crl-file", "r.pem"},
    {"peer-key-file", "k.pem"},
    {"peer-trusted-ca-file", "ca.pem"},
    {"proxy", "off"},
    {"tls-max-version", "TLS1.3"},
    {"tls-min-version", "TLS1.2"},
    {"trusted-ca-file", "ca.pem"},
    {"v2-deprecation", "write-only"},
    {"wal-dir", "w"},
};

// Also as it stands in a file, if that is another way.
void ExpectToStart(const std::string& flag, const std::string& value, std::string in_file = "") {
  SCOPED_TRACE(flag + " " + value);
  for (const Words& words :
       {Words{absl::StrCat("--", flag, "=", value)}, Words{absl::StrCat("-", flag, "=", value)}}) {
    const auto plan = Read(words);
    EXPECT_TRUE(plan.ok()) << plan.status();
  }
  const auto by_variable = Read({}, {absl::StrCat(VariableOf(flag), "=", value)});
  EXPECT_TRUE(by_variable.ok()) << by_variable.status();
  if (in_file.empty()) in_file = absl::StrCat("'", value, "'");
  const auto by_file = ReadFile(absl::StrCat(flag, ": ", in_file, "\n"));
  EXPECT_TRUE(by_file.ok()) << by_file.status();
}

TEST(TimeFlags, NeitherOverflowAClockNorKeepACoreBusy) {
  const KvPlan plan = Read({"--divergence-check-interval=inf"}).value();
  EXPECT_EQ(plan.machine.divergence_check_interval, Seconds(3'153'600'000));
  for (const auto& [given, used] : {std::pair(Duration::max(), Seconds(1'000'000'000)),
                                    {Nanoseconds(1), Milliseconds(1)},
                                    {Duration(0), Duration(0)}}) {
    replica::NodeOptions node;
    node.divergence_check_interval = given;
    EXPECT_EQ(replica::CommonShardOptions(node).divergence_check_interval, used);
  }
}

TEST(ServeFlags, EveryFlagOfEtcdStartsANode) {
  for (const auto name : absl::StrSplit(kSwitches, ' ')) {
    const std::string flag(name);
    EXPECT_TRUE(Read({"--" + flag}).ok()) << flag;
    for (const char* off : {"false", "0", "F"}) ExpectToStart(flag, off, "no");
  }
  for (const auto name : absl::StrSplit(kDurations, ' ')) {
    ExpectToStart(std::string(name), "1h0m5s", "3605000000000");
  }
  for (const auto name : absl::StrSplit(kNumbers, ' ')) {
    const std::string flag(name);
    const bool is_large = flag == "election-timeout";
    ExpectToStart(flag, is_large ? "1_000" : "0x0a", is_large ? "1e+03" : "012");
  }
  for (const auto& [flag, value] : kTexts) ExpectToStart(flag, value);
}

TEST(ServeFlags, FeatureGatesTurnOnCorruptionChecks) {
  auto plan = Read({"--feature-gates=InitialCorruptCheck=true, CompactHashCheck=true,Other=true"});
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_TRUE(plan->kv.initial_corrupt_check);
  EXPECT_EQ(plan->kv.corrupt_check_time, "5m");
  EXPECT_EQ(plan->ignored, Words{"--feature-gates Other"});
  plan =
      Read({"--feature-gates=InitialCorruptCheck=false,AllAlpha=true", "--corrupt-check-time=4h"});
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_FALSE(plan->kv.initial_corrupt_check);
  EXPECT_EQ(plan->kv.corrupt_check_time, "4h");
  EXPECT_FALSE(Read({"--feature-gates=InitialCorruptCheck"}).ok());
  EXPECT_TRUE(ReadFile("experimental-snapshot-catch-up-entries: 5000\n").ok());
}

// The keys of etcd.conf.yml.sample of each release, with the values that they have there.
constexpr char kSampleOf34[] = R"(
name: 'default'
data-dir:
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:2380
listen-client-urls: http://localhost:2379
max-snapshots: 5
max-wals: 5
cors:
initial-advertise-peer-urls: http://localhost:2380
advertise-client-urls: http://localhost:2379
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-v2: true
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
proxy-refresh-interval: 30000
proxy-dial-timeout: 1000
proxy-write-timeout: 5000
proxy-read-timeout: 0
client-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
peer-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
debug: false
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
)";
// What later ones have besides.
constexpr char kAdditionsOf36[] = R"(
self-signed-cert-validity: 1
log-level: debug
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
)";

TEST(ServeFlags, EtcdsSampleFilesStartANode) {
  std::string newer = absl::StrCat(kSampleOf34, kAdditionsOf36);
  newer = absl::StrReplaceAll(newer, {{"  auto-tls: false\ndebug: false\n",
                                       "  auto-tls: false\n  allowed-cn:\n  allowed-hostname:\n"}});
  for (const std::string& yaml : {std::string(kSampleOf34), newer}) {
    const auto plan = ReadFile(yaml);
    ASSERT_TRUE(plan.ok()) << plan.status();
    EXPECT_EQ(plan->config.node.name, "default");
    EXPECT_EQ(plan->data_dir, "default.lockstep");
    EXPECT_TRUE(absl::StrContains(Ignored(*plan), "--proxy-failure-wait"));
    EXPECT_FALSE(absl::StrContains(Ignored(*plan), "--discovery-srv"));  // nothing was said there
  }
}

TEST(ServeFlags, OnlyBrokenPromisesAreRefused) {
  const std::string https =
      "--listen-client-urls=https://127.0.0.1:2379 --advertise-client-urls=https://127.0.0.1:2379 ";
  const std::string certificates = "--cert-file=c.pem --key-file=k.pem ";
  const std::vector<std::pair<std::string, std::string>> refused = {
      {https + "--auto-tls --self-signed-cert-validity=0", "--self-signed-cert-validity 0 is not"},
      {https + "--auto-tls --client-cert-auth", "--trusted-ca-file is missing"},
      {"--logger=log4j", "--logger 'log4j' is unknown"},
      {"--log-outputs=stderr,logs/", "--log-outputs 'logs/' is no file"},
      {"--warning-apply-duration=soon", "--warning-apply-duration 'soon' is not a time"},
      {"--warning-apply-duration=0", "--warning-apply-duration has to be more than 0"},
      {"--max-concurrent-streams=-1", "--max-concurrent-streams -1 is negative"},
      {"--discovery=http://127.0.0.1:1/x", "--discovery is not supported"},
      {"--discovery-srv=example.test --initial-cluster=a=http://a:1", "leave one out"},
      {"--discovery-token=t", "--discovery-token is not supported"},
      {"--proxy=readonly", "--proxy is not supported"},
      {"--initial-cluster=", "--initial-cluster is empty"},
      {"--name=", "--name is empty"},
      {"--pre-vote=maybe", "--pre-vote 'maybe' is not true or false"},
      {"--heartbeat-interval=soon", "--heartbeat-interval 'soon' is not a number"},
      {"--max-request-bytes=0", "--max-request-bytes 0 is not a number of bytes"},
      {"--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls is required"},
  };
  for (const auto& [line, message] : refused) {
    const auto plan = Read(absl::StrSplit(line, ' '));
    EXPECT_TRUE(absl::StrContains(plan.status().message(), message))
        << line << ": " << plan.status();
  }
  for (const std::string& line :
       {std::string("--auto-tls"), https + certificates + "--auto-tls", https + "--auto-tls",
        std::string("--wal-dir="), std::string("--logger=capnslog"), std::string("--discovery="),
        std::string("--discovery-endpoints="), std::string("--data-dir="),
        std::string("--max-request-bytes=104857600"),
        std::string("--heartbeat-interval=5 --election-timeout=50"),
        std::string("--name=a --name=default"),
        std::string("--listen-client-urls=HTTP://127.0.0.1:2379,http://127.0.0.1:2379 "
                    "--advertise-client-urls=http://127.0.0.1:2379"),
        std::string("--listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls="),
        std::string("--initial-cluster=default=http://node.example:2380, "
                    "--initial-advertise-peer-urls=http://10.0.0.5:2380")}) {
    const auto plan = Read(absl::StrSplit(line, ' '));
    EXPECT_TRUE(plan.ok()) << line << ": " << plan.status();
  }
}

TEST(ServeFlags, WhereLogsAndCertificatesComeFrom) {
  const auto plan = ReadFile(
      "wal-dir: w\nlogger: zap\nlog-outputs: [stderr, /var/log/n1.log]\n"
      "self-signed-cert-validity: 3\nlisten-client-urls: https://127.0.0.1:2379\n"
      "client-transport-security:\n  auto-tls: true\n"
      "peer-transport-security:\n  auto-tls: true\n  cert-file: c.pem\n");
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->wal_dir, "w");
  EXPECT_EQ(plan->log_outputs, (Words{"stderr", "/var/log/n1.log"}));
  ASSERT_TRUE(plan->config.client_tls && plan->config.client_tls->self_signed);
  EXPECT_EQ(plan->config.client_tls->self_signed->validity, Seconds(int64_t{3} * 365 * 86'400));
  EXPECT_EQ(Ignored(*plan), "--peer-auto-tls (there is a --peer-cert-file)");
}

TEST(ServeFlags, AnEmptyValueLeavesTheNextFlagAlone) {
  for (const char* line :
       {"--wal-dir= --data-dir=x", "--experimental-initial-corrupt-check --data-dir=x",
        "--discovery= --data-dir x", "-wal-dir= -data-dir=x"}) {
    const auto plan = Read(absl::StrSplit(line, ' '));
    ASSERT_TRUE(plan.ok()) << plan.status();
    EXPECT_EQ(plan->data_dir, "x") << line;
  }
}

TEST(ServeFlags, VariablesThatAreEmptyAreNotSet) {
  const auto plan = Read({}, {"ETCD_NAME=", "ETCD_HEARTBEAT_INTERVAL=", "ETCD_PRE_VOTE=",
                              "ETCD_INITIAL_CLUSTER=", "ETCD_FOO=bar", "ETCD_LOG_LEVEL=debug"});
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->config.node.name, "default");
  EXPECT_EQ(plan->log_level, runtime::TraceLevel::kDebug);
  EXPECT_EQ(Ignored(*plan), "ETCD_FOO");
  const auto wrong = Read({}, {"ETCD_PRE_VOTE=maybe"});
  EXPECT_TRUE(absl::StrContains(wrong.status().message(), "ETCD_PRE_VOTE: --pre-vote 'maybe'"));
}

TEST(ServeFlags, AFileReplacesFlagsAndVariables) {
  const auto plan = ReadFile("name: n1\ndata-dir: x\n", {"--data-dir=y", "--max-txn-ops=7"});
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->data_dir, "x");
  EXPECT_EQ(plan->kv.max_txn_ops, 128);
  EXPECT_TRUE(absl::StrContains(Ignored(*plan), "--data-dir (there is a --config-file)"));
  const auto by_variable = Read(
      {"--data-dir=y"}, {"ETCD_CONFIG_FILE=" + testing::TempDir() + "/node.yml", "ETCD_NAME=n2"});
  ASSERT_TRUE(by_variable.ok()) << by_variable.status();
  EXPECT_TRUE(absl::StrContains(Ignored(*by_variable), "ETCD_NAME (there is a --config-file)"));
  EXPECT_EQ(by_variable->config.node.name, "n1");
}

TEST(ServeFlags, KeysOfAFileAreReadAsEtcdReadsThem) {
  const auto plan = ReadFile(
      "Data-Dir: x\nname: ~\ndebug: on\nquota-backend-bytes: 8.589934592e+09\nstorage-class: fast\n"
      "listen-client-urls: http://127.0.0.1:2379\nsocket-options: {reuse-port: true}\n"
      "peer-transport-security: {allowed-cn: [n1, n2]}\nname:\n");
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->data_dir, "x");
  EXPECT_EQ(plan->config.node.name, "default");
  EXPECT_EQ(plan->kv.quota_backend_bytes, 8'589'934'592);
  EXPECT_EQ(plan->log_level, runtime::TraceLevel::kDebug);
  EXPECT_EQ(plan->config.node.client_urls, Words{"http://127.0.0.1:2379"});
  EXPECT_TRUE(absl::StrContains(Ignored(*plan), "storage-class (line 5")) << Ignored(*plan);
  EXPECT_TRUE(absl::StrContains(Ignored(*plan), "--socket-reuse-port"));
}

TEST(ServeFlags, MistypedAndContradictingKeysAreRefused) {
  const std::vector<std::pair<std::string, std::string>> files = {
      {"name: a\nnmae: b\n", "line 2"},
      {"data_dir: x\n", "did you mean 'data-dir'?"},
      {"name: a\nname: b\n", "'name' is set twice, to 'a' and to 'b'"},
      {"election-timeout: long\n", "--election-timeout 'long' is not a number"},
      {"discovery-config: {client: {endpoints: [a]}, token: t}\n", "--discovery-"},
  };
  for (const auto& [yaml, message] : files) {
    const auto plan = ReadFile(yaml);
    EXPECT_TRUE(absl::StrContains(plan.status().message(), message)) << yaml << plan.status();
  }
  EXPECT_TRUE(ReadFile("name: a\nname: a\n").ok());
}

}  // namespace
}  // namespace lockstep::cli
