// What a server makes of flags that depend on each other, of its host and of its data directory.
// flags.cc judges each flag by itself.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/telemetry/collector_client.h"
#include "server/backups/locations.h"
#include "server/config/service_plan.h"
#include "workloads/components/node/flag_rules.h"
#include "workloads/components/node/simulated_inputs.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct FlagCombination final {
  const char* words;
  const char* refusal;
  const char* ignored = "";
};

constexpr FlagCombination kFlagCombinations[] = {
    {"--logger=capnslog", "", "--logger=capnslog (lines are JSON)"},
    {"--logger=", ""},
    {"--logger=glog", "use zap"},
    {"--log-format= --log-level= --memory-limit=auto --auto-tls --log-outputs=/l", ""},
    {"--log-outputs=file://", "is no file"},
    {"--log-outputs=/l/", "is no file"},
    {"--cors=a", "--cors"},
    {"--audit-log=yep", "is not true or false"},
    {"--initial-cluster=default=http://localhost:2380", ""},
    {"--initial-cluster=x --initial-cluster-state=auto", "--initial-cluster"},
    {"--backup-target=a*=/b", "--backup-target"},
    {"--old-text=x --old-switch", "", "--old-text, --old-switch"},
    {"--auto-tls --cert-file=c --key-file=k", "", "--auto-tls (there is a --cert-file)"},
    {"--client-cert-file=c --client-key-file=k", "", "--client-cert-file, --client-key-file"},
    {"--peer-client-cert-file=c --peer-client-key-file=k --peer-auto-tls "
     "--listen-peer-urls=https://localhost:1 --initial-advertise-peer-urls=https://n1:1",
     "set --peer-cert-file"},
    {"--peer-client-cert-file=c --peer-auto-tls", "--peer-client-key-file is missing"},
    {"--client-key-file=k --join=http://n1:1", "--client-cert-file is missing"},
    {"--join=http://n1:1 --join-user=root", "write root:PASSWORD"},
    {"--join=http://n1:1 --join-user=root:x", ""},
    {"--join=http://n1", "--join"},
    {"--initial-cluster=", "name the members, or leave it out"},
    {"--encryption-key-file=", "leave the flag out for no encryption"},
    {"--encryption-key-file=k --audit-log", "add --audit-log-unencrypted"},
    {"--disable-encryption", "--encryption-key-file is missing"},
    {"--log-level=loud", "use debug, info, warn or error"},
    {"--log-format=xml", "use json, text or auto"},
    {"--log-outputs=udp://l", "use stderr, stdout or the path of a file"},
    {"--enable-distributed-tracing --distributed-tracing-address=https://server:1",
     "takes OTLP over HTTP"},
    {"--enable-distributed-tracing --distributed-tracing-address=http://u:p@server/t",
     "sends no credentials"},
    {"--enable-distributed-tracing --distributed-tracing-address=server", "is not HOST:PORT"},
    {"--memory-limit=1i", "write it like 512MiB"},
    {"--client-threads=many", "--client-threads"},
    {"--zone=a/b", "--zone"},
    {"--shards=x", "is not a number"},
    {"--divergence-check-interval=often", "a time such as 100ms"},
    {"--backup-target=/b", "--backup-unencrypted"},
    {"--backup-target=nas=", "has no directory or URL"},
    {"--backup-target=/a,/b", "write NAME=LOCATION"},
    {"--backup-target=ftp://server", "must be a path or s3://BUCKET/PATH"},
    {"--backup-target=s3://b/c?d", "without a query"},
    {"--backup-target=/b --backup-schedule=a:every=1h,a:every=2h", "two schedules are called"},
};

class PlansTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = PlansTrial;
    Steps(60, [this] { CombineFlags(); });
    Steps(120, {&Self::NameMembers, &Self::NameMembers, &Self::NameMembers, &Self::MixSources,
                &Self::LeavePortOpen, &Self::NameService, &Self::DivideMemory, &Self::GuardAdmin,
                &Self::NameBackup});
    Steps(60, {&Self::UseConfigFile, &Self::UseConfigFile, &Self::PlanService, &Self::PlanBackups,
               &Self::PlanCollector});
  }

 private:
  using FileRule = server::ServeFlags::FileRule;
  using Words = std::vector<std::string>;

  void ExpectRefusal(const absl::Status& status, const std::string& advice) {
    HasCode("settings that cannot work", status, absl::StatusCode::kInvalidArgument);
    Contains("the way out", Text(status), advice);
  }

  // With additions of the kinds that the key-value store makes.
  static absl::StatusOr<server::ServeSettings> SettingsOf(const Words& words,
                                                          const Words& environment = {},
                                                          FileRule rule = FileRule::kUnderlies,
                                                          const TextsByName& files = {}) {
    ClientLimits limits;
    server::ServeFlags flags(kFlagVariablePrefix, rule);
    flags.Add("Client limits", server::LimitTable(limits));
    flags.Add("Others", {{"logger", &flags.settings().logger, "Form of the log"},
                         {"join-user", &flags.settings().join_user, "User for --join"}});
    flags.AddAlias("rack", "zone");
    flags.Accept("zone", false);
    flags.Accept("old-text", false);
    flags.Accept("old-switch", true);
    RETURN_IF_ERROR(ResolveFlags(flags, words, environment, SimulatedInputs(files)));
    return flags.settings();
  }

  void CombineFlags() {
    const FlagCombination combination = PickFrom(kFlagCombinations);
    Given(combination.words);
    const auto settings = SettingsOf(absl::StrSplit(combination.words, ' '));
    const absl::StatusOr<server::ServePlan> plan =
        settings.ok() ? server::PlanOf(*settings, ".d", HostOfFlagRules()) : settings.status();
    if (*combination.refusal != '\0') return ExpectRefusal(plan.status(), combination.refusal);
    const std::string ignored = combination.ignored;
    Equal("the answer of --check-config", server::Describe(Ok("a plan", plan)),
          "the configuration is good: member default of 1, data in default.d\n" +
              (ignored.empty() ? "" : "without effect: " + ignored + "\n"));
  }

  void RetypeZone(const std::string& zone) {
    server::ServeFlags running(kFlagVariablePrefix, FileRule::kUnderlies);
    server::ServeFlags next(kFlagVariablePrefix, FileRule::kUnderlies);
    running.Add("Others", {{"logger", &running.settings().logger, "Form of the log"}});
    const TextsByName files;
    HasCode(
        "retyped flags",
        ResolveRetyped(running, next, {"--zone", zone, "--logger", "zap"}, SimulatedInputs(files)),
        absl::StatusCode::kOk);
    Equal("the zone after a restart", next.settings().zone, zone);
  }

  void MixSources() {
    const std::string name = PickText({"zone", "rack"});
    const std::string variable = PickText({"", "v"});
    const std::string word = PickText({"", "w"});
    if (!word.empty()) RetypeZone(word);
    const bool has_stranger = OneIn(2);
    const FileRule rule = Pick({FileRule::kReplaces, FileRule::kUnderlies});
    Words environment = {"ZONE=x", "TEXT_ZONE", "TEXT_CONFIG_FILE=", "TEXT_ZONE=" + variable};
    if (has_stranger) environment.emplace_back("TEXT_ZONES=x");
    Words words;
    if (!word.empty()) words.push_back(Text("--", name, "=", word));
    const server::ServeSettings settings = Ok("flags", SettingsOf(words, environment, rule));
    Equal("a flag overrides its variable", settings.zone, word.empty() ? variable : word);
    Equal("unknown variables", absl::StrJoin(settings.ignored, ""),
          has_stranger ? "TEXT_ZONES" : "");

    // Only etcd takes a bare number as a time.
    const int64_t count = Between(1, 1'000'000);
    const auto timed = SettingsOf({}, {Text("TEXT_WARNING_UNARY_REQUEST_DURATION=", count)}, rule);
    if (rule == FileRule::kUnderlies)
      return ExpectRefusal(timed.status(), "TEXT_WARNING_UNARY_REQUEST_DURATION: ");
    Equal("nanoseconds", Ok("a time", timed).telemetry.slow_request.count(), count);
  }

  static std::string ClusterOf(const std::string& digits) {
    Words members;
    for (const char digit : digits) members.push_back(Text("n", digit, "=http://n", digit, ":1"));
    return absl::StrJoin(members, ",");
  }

  // Empty if the member n1 may start.
  static std::string RefusalOf(const server::ServeSettings& settings, bool has_data) {
    const bool is_auto = settings.node.initial_cluster_state == "auto";
    const std::string& cluster = settings.node.initial_cluster;
    if (!has_data) {
      if (!settings.discovery_srv.empty()) return "--discovery-srv conflicts with";
      if (is_auto && cluster.empty()) return "auto needs --initial-cluster";
      if (!is_auto && !cluster.empty() && !cluster.starts_with("n1")) return "must have n1=URL";
    }
    if (settings.join.empty()) return is_auto ? "auto needs --join" : "";
    return is_auto || cluster.empty() ? "" : "leave one out";
  }

  void NameMembers() {
    server::ServeSettings settings;
    replica::NodeSettings& node = settings.node;
    node.name = "n1";
    node.initial_advertise_peer_urls = "http://n1:1";
    node.initial_cluster = ClusterOf("12");
    server::HostFacts host = HostOfFlagRules();
    const replica::NodeConfig first = Ok("the first start", replica::ParseMembership(node));
    const bool has_data = OneIn(2);
    if (has_data) {
      replica::Identity& identity = host.identity.emplace();
      identity.cluster = first.node.cluster;
      identity.node = first.self;
      for (const auto& [id, peers] : first.node.members)
        identity.initial.push_back({id, first.node.names.at(id), peers, {}, false, {}});
    }
    const std::string listed = PickText({"", "12", "123", "2345"});
    node.initial_cluster = ClusterOf(listed);
    node.initial_cluster_state = PickText({"new", "existing", "auto"});
    const bool is_auto = node.initial_cluster_state == "auto";
    if (OneIn(2)) settings.join = "http://n2:2";
    // Only where it needs no DNS. No resolver would send this name either.
    if ((has_data || is_auto || !listed.empty() || !settings.join.empty()) && OneIn(4))
      settings.discovery_srv = "no..name";
    Given(Text(node.initial_cluster_state, " ", listed, " ", settings.join, " ",
               settings.discovery_srv, has_data ? " with data" : ""));
    const auto planned = server::PlanOf(settings, ".d", host);
    if (const std::string refusal = RefusalOf(settings, has_data); !refusal.empty())
      return ExpectRefusal(planned.status(), refusal);

    const server::ServePlan plan = Ok("a plan", planned);
    const size_t members = has_data ? 2 : std::max<size_t>(1, listed.size());
    Equal("the members", plan.config.node.members.size(), members);
    Expect("the data directory says who this is", !has_data || plan.config.self == first.self);
    const size_t peers = listed.empty() ? members : listed.size();
    Equal("the peers of a bootstrap", plan.config.node.bootstrap_peers.size(), is_auto ? peers : 0);
    const bool is_overruled = has_data && node.initial_cluster_state == "new" && listed.size() > 2;
    Equal("flags without effect", absl::StrJoin(plan.ignored, ""),
          Text(settings.discovery_srv.empty() ? "" : "--discovery-srv",
               is_overruled ? "--initial-cluster (the members come from the data directory)" : ""));
  }

  void LeavePortOpen() {
    const bool is_peer = OneIn(2);
    const std::string allowed = is_peer ? "cert-allowed-" : "client-cert-allowed-";
    const Words names = {"client-cert-auth", allowed + "cn", allowed + "hostname",
                         "trusted-ca-file",  "cert-file",    "key-file",
                         "auto-tls"};
    constexpr size_t kNamesThatSayWho = 4;
    Words flags;
    Words words;
    bool says_who = false;
    for (size_t i = 0; i < names.size(); ++i) {
      if (!OneIn(4)) continue;
      flags.push_back((is_peer ? "--peer-" : "--") + names[i]);
      words.push_back(flags.back() + "=true");
      says_who |= i < kNamesThatSayWho;
    }
    replica::NodeConfig config;
    const bool has_tls = OneIn(2);
    const bool is_mixed = has_tls && !is_peer && OneIn(2);
    if (has_tls) (is_peer ? config.peer_tls : config.client_tls) = replica::TlsPort{};
    if (is_mixed) config.node.client_listen_plain = {"n1:1"};
    Given(absl::StrJoin(flags, " "));
    server::LogOpenPorts(server::FindOpenPorts(Ok("flags", SettingsOf(words)).node, config),
                         trace_);
    std::vector<RecordedTrace::Fields> warnings = trace_.Take("serve.port_is_open");
    Equal("warnings of open ports", warnings.size(), !flags.empty() && (!has_tls || is_mixed));
    for (RecordedTrace::Fields& warning : warnings) {
      Equal("the unused flags", warning["without_effect"], absl::StrJoin(flags, " "));
      Equal("whether all may connect", absl::StrContains(warning["effect"], "everybody"), says_who);
      Equal("whether a URL is named", absl::StrContains(warning["effect"], "n1:1"), is_mixed);
      Contains("the way out", warning["advice"], is_peer ? "--listen-peer" : "--listen-client");
    }
  }

  void NameService() {
    server::ServeSettings settings;
    const std::string name = PickText({"", "kv", "hub", "shop", "shop", "shop"});
    const bool is_peer = OneIn(2);
    replica::NodeSettings& node = settings.node;
    node.initial_cluster_token = PickText({"", "t"});
    (is_peer ? node.listen_peer_urls : node.listen_client_urls) =
        PickText({"http://0.0.0.0:1", "http://[::]:1", "http://:1"});
    if (is_peer) node.advertise_client_urls = PickText({"", "http://n1:1"});
    std::string advice = is_peer ? "-peer-urls is missing" : "-client-urls is missing";
    if (name != "shop") advice = name.empty() ? "name is empty" : "choose another";
    ExpectRefusal(server::ServicePlanOf(name, settings, {}, HostOfFlagRules()).status(), advice);
  }

  void PlanService() {
    server::ServeSettings settings;
    settings.node.listen_client_urls = "http://localhost:1";
    settings.node.advertise_client_urls = settings.node.initial_advertise_peer_urls = "";
    settings.join = PickText({"", "http://n2:1", "n2"});
    server::AdminAccess admin{.token = PickText({"", Word(16), Word(15), Word(16) + " x"})};
    if (OneIn(3)) admin.common_names = {"ops"};
    Given(Text(settings.join, " ", admin.token, " ", admin.common_names.size()));
    const auto planned = server::ServicePlanOf("shop", settings, admin, HostOfFlagRules());
    if (settings.join == "n2") return ExpectRefusal(planned.status(), "--join");
    if (!admin.token.empty() && admin.token.size() != 16)
      return ExpectRefusal(planned.status(), "at least 16");
    if (!admin.common_names.empty()) return ExpectRefusal(planned.status(), "--client-cert-auth");
    const server::ServePlan plan = Ok("a service's plan", planned);
    Equal("the admin token", plan.admin->token, admin.token);
    Equal("the token for --join", plan.join ? plan.join->token : "none",
          settings.join.empty() ? "none" : admin.token);
    Equal("the data directory", plan.data_dir, "default.lockstep");
  }

  void UseConfigFile() {
    const FileRule rule = Pick({FileRule::kReplaces, FileRule::kUnderlies});
    const std::string in_file = PickText({"", "f"});
    const std::string variable = PickText({"", "v"});
    const std::string word = PickText({"", "w"});
    struct Line final {
      const char* text;
      const char* refusal;
    };
    const char* const if_unknown = rule == FileRule::kUnderlies ? "see --help" : "";
    const auto extra = Pick<Line>({{"name: n", ""},
                                   {"name: n\nNAME: n", ""},
                                   {"name: n\nNAME: m", "is set twice"},
                                   {"shards: x", "is not a number"},
                                   {"zonee: x", "did you mean 'zone'"},
                                   {"qqqq: x", if_unknown},
                                   {"[", "node.yml"}});
    const TextsByName files = {
        {"node.yml", Text(in_file.empty() ? "" : "zone: f\n", extra.text, "\n")}};
    const std::string path = OneIn(8) ? "other.yml" : "node.yml";
    Words words = {"--check-config"};
    Words environment = {"TEXT_ZONE=" + variable};
    OneIn(2) ? words.push_back("--config-file=" + path)
             : environment.push_back("TEXT_CONFIG_FILE=" + path);
    if (!word.empty()) words.push_back("--zone=" + word);
    Given(Text(static_cast<int>(rule), absl::StrJoin(words, " "), absl::StrJoin(environment, " "),
               files.at("node.yml")));
    const auto resolved = SettingsOf(words, environment, rule, files);
    if (path != "node.yml") return ExpectRefusal(resolved.status(), "--config-file cannot be used");
    if (*extra.refusal != '\0') return ExpectRefusal(resolved.status(), extra.refusal);

    const server::ServeSettings settings = Ok("flags and a file", resolved);
    const bool is_replaced = rule == FileRule::kReplaces;
    const std::string outside = word.empty() ? variable : word;
    Equal("the source that counts", settings.zone,
          is_replaced || outside.empty() ? in_file : outside);
    Expect("--check-config counts beside any file", settings.check_config);
    const std::string ignored = absl::StrJoin(settings.ignored, " ");
    Equal("what has no effect",
          Text(absl::StrContains(ignored, "TEXT_ZONE"), absl::StrContains(ignored, "--zone"),
               absl::StrContains(ignored, "qqqq")),
          Text(is_replaced && !variable.empty(), is_replaced && !word.empty(),
               absl::StartsWith(extra.text, "qqqq")));
  }

  static std::string InUtf16(const std::string& ascii) {
    std::string wide = "\xff\xfe";
    for (const char c : ascii) wide += {c, '\0'};
    return wide;
  }

  void PlanBackups() {
    const std::string key = Bytes(32);
    const std::string hex = absl::BytesToHexString(key);
    const bool is_key = !OneIn(4);
    const std::string content =
        is_key ? PickText({key, hex + "\n", absl::Base64Escape(key), InUtf16(hex + "\r\n")})
               : PickText({hex.substr(1), "\xff\xfex"});
    const bool has_credentials = OneIn(2);
    server::ServeSettings settings;
    const std::string target = PickText({"/b/", "s3://b/c/"});
    settings.backups.targets = {target};
    settings.backups.key_file = OneIn(8) ? "other" : "key";
    server::HostFacts host = HostOfFlagRules();
    host.inputs = SimulatedInputs(
        {{"key", content}},
        {{"AWS_ACCESS_KEY_ID", has_credentials ? "id" : ""}, {"AWS_SECRET_ACCESS_KEY", "s"}});
    Given(Text(target, " ", settings.backups.key_file, " ", absl::CHexEscape(content)));
    const auto planned = server::PlanOf(settings, ".d", host);
    if (target != "/b/" && !has_credentials)
      return ExpectRefusal(planned.status(), "credentials are missing");
    if (settings.backups.key_file != "key")
      return ExpectRefusal(planned.status(), "other: no such");
    if (!is_key) return ExpectRefusal(planned.status(), "openssl rand");
    const backups::SchedulerOptions options = Ok("a plan", planned).backup_schedules;
    Expect("the key is the file's", options.key->bytes() == key);
    // Any other location leads to a real directory or bucket.
    ExpectRefusal(options.open(fiber_, environment_, "ftp://server/").status(), "s3://BUCKET/PATH");
  }

  void PlanCollector() {
    server::ServeSettings settings;
    settings.telemetry.enables_tracing = true;
    const bool is_https = OneIn(2);
    settings.telemetry.collector = Text(is_https ? "https" : "http", "://server/v1/traces");
    const std::string proxy = PickText({"", "http://proxy:1", "ftp://proxy"});
    const bool has_trust = !OneIn(3);
    server::HostFacts host = HostOfFlagRules();
    host.inputs = SimulatedInputs({{has_trust ? kSimulatedTrustFile : "other", "CA"}},
                                  {{is_https ? "HTTPS_PROXY" : "http_proxy", proxy}});
    Given(Text(settings.telemetry.collector, " ", proxy, " ", has_trust));
    const auto planned = server::PlanOf(settings, ".d", host);
    if (proxy.starts_with("ftp")) return ExpectRefusal(planned.status(), "PROXY");
    if (is_https && !has_trust)
      return Contains("the missing file", Text(planned.status()), kSimulatedTrustFile);
    const telemetry::HttpCollector collector = *Ok("a plan", planned).telemetry.tracing->http;
    Equal("the collector's access",
          Text(collector.trusted_pem, collector.proxies.https, "|", collector.proxies.http),
          is_https ? "CA" + proxy + "|" : "|" + proxy);
  }

  // Only refusals, because a location that is in order leads to a real directory or bucket.
  void NameBackup() {
    const std::string location = PickText({"ftp://server/b", "s3://b/c?hidden", "backups/"});
    const auto use = [](replica::BackupReader&) { return absl::OkStatus(); };
    const absl::Status status =
        server::WithBackup(fiber_, server::BackupDevices::Of(environment_), location, {}, {}, use);
    ExpectRefusal(status, location.ends_with('/') ? "lacks a file name" : "s3://BUCKET/PATH");
    Expect("a refusal quotes no query", !absl::StrContains(status.message(), "hidden"));
  }

  void DivideMemory() {
    const auto shards = static_cast<uint32_t>(Between(1, 8));
    const uint64_t smallest = 160 + uint64_t{96} * shards;
    const uint64_t mebibytes = Pick<uint64_t>({smallest - 1, smallest, smallest + Below(1 << 20)});
    const std::string typed =
        PickText({Text(mebibytes, "MiB"), Text(mebibytes << 10, "ki"), Text(mebibytes << 20)});
    Given(Text(typed, " for ", shards));
    const auto planned = server::PlanMemory(typed, shards, {});
    if (mebibytes < smallest) return ExpectRefusal(planned.status(), Text("least ", smallest));
    server::MemoryPlan plan = Ok("a memory plan", planned);
    Equal("the memory limit", plan.limit, mebibytes << 20);
    plan.owns_process = OneIn(2);
    Expect("only a cache that can shrink starts above its least size",
           (plan.block_cache() > plan.block_cache_min()) == plan.owns_process);
    Expect("the shares fit into the limit", plan.block_cache() + plan.requests() +
                                                    plan.responses() + plan.large_responses() +
                                                    shards * plan.write_buffer() <=
                                                plan.limit);
    Expect("no share is empty",
           std::min({plan.open_tables(), plan.streams(), plan.connections()}) > 0);
    ExpectRefusal(server::PlanMemory(PickText({"b", "x", "-1", "2000000t"}), shards, {}).status(),
                  "is not a size");
  }

  void GuardAdmin() {
    server::AdminAccess admin{.token = PickText({"", "secret"})};
    if (OneIn(2)) admin.common_names = {"ops"};
    const std::string peer = PickText({"127.0.0.1:1", "n1:1"});
    const std::string token = PickText({"", "secret", "secre"});
    const std::string name = PickText({"", "ops", "op"});
    Given(Text(admin.token, admin.common_names.size(), " ", peer, " ", token, " ", name));
    const bool has_token = !token.empty() && token == admin.token;
    const bool has_name = name == "ops" && !admin.common_names.empty();
    using enum absl::StatusCode;
    absl::StatusCode code = has_token || has_name ? kOk : kUnauthenticated;
    if (admin.token.empty() && admin.common_names.empty())
      code = peer == "n1:1" ? kPermissionDenied : kOk;
    HasCode("an admin call", admin.Check(peer, "Bearer " + token, name), code);

    replica::NodeOptions node;
    node.groups.emplace_back();
    server::GuardAdminMethods(admin, node);
    Equal("the guards of a further group", node.groups[0].modules.size(), 1);
    edge::HttpRequest request{"GET", "/", {}, ""};
    request.headers.Add("authorization", "Bearer " + token);
    Equal("whether HTTP is admitted", !node.backup.authorize_http(fiber_, request), has_token);
  }
};

}  // namespace

void TryPlans(const Setup& setup) { PlansTrial(setup).Run(); }

}  // namespace lockstep::components
