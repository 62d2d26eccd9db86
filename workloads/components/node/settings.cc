// Every row of the node's tables of settings, at and beyond the ends of its range. A row without a
// rule here fails the run.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/node/config/node_config.h"
#include "framework/node/config/node_settings.h"
#include "framework/node/directory/identity.h"
#include "framework/node/wildcard_network.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

std::vector<Setting> AllSettings(replica::NodeSettings& settings) {
  std::vector<Setting> all;
  for (const auto table : {replica::MemberTable, replica::TuningTable, replica::TlsTable})
    std::ranges::move(table(settings), std::back_inserter(all));
  return all;
}

// What a node would run with, by name.
using Effects = std::map<std::string, std::string>;

void AddTlsEffects(const std::string& who, const std::optional<replica::TlsPort>& port,
                   Effects& effects) {
  if (!port) return;
  const edge::TlsPolicy& policy = port->policy;
  effects[who + " files"] = Text(port->certificate_file, ",", port->key_file, ",",
                                 port->trusted_file, ",", port->revoked_file);
  effects[who + " checks"] = Text(
      policy.verifies_server ? "server " : "", policy.requires_client_certificate ? "client " : "",
      policy.names_clients ? "name " : "", absl::StrJoin(policy.allowed_names, "+"));
  effects[who + " speaks"] =
      Text(2 + static_cast<int>(policy.version_min), "-", 2 + static_cast<int>(policy.version_max),
           absl::StrJoin(policy.cipher_suites, "+"), " ", policy.protocols.size());
  if (port->self_signed)
    effects[who + " signs"] = Text(port->self_signed->validity / Seconds(86'400), " ",
                                   absl::StrJoin(port->self_signed->hosts, "+"));
}

Effects EffectsOf(const replica::NodeConfig& config) {
  const replica::NodeOptions node = replica::ToNodeOptions(config);
  const auto list = [](const auto& all) { return absl::StrJoin(all, "+"); };
  const replica::ShardOptions shard = replica::CommonShardOptions(node);
  const replica::ReplicaOptions group = replica::CommonReplicaOptions(node);
  std::set<std::string> members;
  for (const auto& [id, peers] : node.members)
    members.insert(Text(id == config.self ? "*" : "", node.names.at(id), "=", list(peers)));
  Effects effects = {
      {"members", list(members)},
      {"peers", list(node.peer_listen)},
      {"urls", list(node.client_urls)},
      {"new", Text(config.is_new_cluster)},
      {"clients", list(node.client_listen) + " " + list(node.client_listen_plain)},
      {"metrics", list(node.metrics_listen) + " " + list(node.metrics_listen_tls)},
      {"default ids", Text(node.cluster == replica::ParseNodeConfig({})->node.cluster)},
      {"shards", Text(config.shards)},
      {"heartbeat-interval", Text(shard.tick * shard.heartbeat_ticks / Milliseconds(1))},
      {"election-timeout", Text(shard.tick * group.raft.election_ticks / Milliseconds(1))},
      {"disk-reserve-bytes", Text(node.disk_reserve_bytes)},
      {"scrub-rate", Text(shard.scrub.bytes_per_second)},
      {"snapshot-rate", Text(shard.snapshots.bytes_per_second)},
      {"max-protocol-version",
       Text(std::max(shard.protocol_version_max, group.protocol_version_max))},
      {"leader-priority", Text(group.raft.priority)},
      {"lease", Text(group.raft.lease_ns)},
      {"read-lease-max-drift-ppm", Text(group.raft.lease_drift_ppm)},
      {"max-client-connections", Text(node.client_connections_max)},
      {"warning-apply-duration", Text(group.slow_apply.count())}};
  AddTlsEffects("client", config.client_tls, effects);
  AddTlsEffects("peer", config.peer_tls, effects);
  AddTlsEffects("dial", config.peer_dial_tls, effects);
  AddTlsEffects("metrics", config.metrics_tls, effects);
  return effects;
}

// Notes the addresses, and binds none.
struct AddressRecorder final : runtime::Network {
  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber&, const runtime::Address&,
                                                        MonoTime) override {
    return absl::UnimplementedError("it only listens");
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    tried += address + " ";
    if (is_taken) return absl::AlreadyExistsError(address);
    return std::unique_ptr<runtime::Listener>();
  }

  std::string tried;
  bool is_taken = false;
};

class SettingsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(4, [this] {
      tried_.clear();
      TryNumbers();
      TryUrls();
      TryMembers();
      for (const char* who : {"client", "peer"}) TryTlsPort(who);
      TryRestart();
      for (int i = 0; i < 10; ++i) TryWildcards();
      replica::NodeSettings settings;
      for (const Setting& row : AllSettings(settings))
        Expect("each setting has a rule in settings.cc", tried_.contains(row.name), row.name);
    });
  }

 private:
  // `flags` is "name=value;name=value". The last one is the subject.
  replica::NodeSettings Parse(const std::string& flags) {
    Given(flags);
    replica::NodeSettings settings;
    const std::vector<Setting> table = AllSettings(settings);
    for (const auto flag : absl::StrSplit(flags, ';')) {
      const std::pair<std::string, std::string> given =
          absl::StrSplit(flag, absl::MaxSplits('=', 1));
      const auto row = std::ranges::find(table, subject_ = given.first, &Setting::name);
      Expect("a setting exists", row != table.end(), subject_);
      if (const auto* text = std::get_if<std::string*>(&row->value)) **text = given.second;
      if (const auto* number = std::get_if<int64_t*>(&row->value))
        **number = std::stoll(given.second);
      if (const auto* is_on = std::get_if<bool*>(&row->value)) **is_on = given.second == "true";
      if (const auto* time = std::get_if<Duration*>(&row->value)) {
        **time = Duration(std::stoll(given.second));
      } else {
        Equal("a setting as text", row->text(), given.second);
      }
    }
    return settings;
  }

  void Gives(const std::string& flags, const std::string& effect, const std::string& value) {
    Equal("a setting's effect",
          EffectsOf(Ok("valid settings", replica::ParseNodeConfig(Parse(flags))))[effect], value);
    tried_.insert(subject_);
  }

  void Refuses(const std::string& flags, const std::string& words = "") {
    const absl::Status status = replica::ParseNodeConfig(Parse(flags)).status();
    HasCode("invalid settings", status, absl::StatusCode::kInvalidArgument);
    Contains("the error for a setting", Text(status), words.empty() ? "--" + subject_ : words);
  }

  void TryNumbers() {
    constexpr int64_t kAny = int64_t{1} << 62;
    constexpr std::tuple<const char*, int64_t, int64_t, int64_t> kRanges[] = {
        {"heartbeat-interval", 1, 200, 10},
        {"election-timeout", 500, 50'000, 10},
        {"disk-reserve-bytes", 0, kAny, 1},
        {"scrub-rate", 0, kAny, 1},
        {"snapshot-rate", 0, kAny, 1},
        {"max-protocol-version", 2, wire::kProtocolVersion, 1},
        {"leader-priority", 0, 1'000'000, 1},
        {"read-lease-max-drift-ppm", 0, 500'000, 1},
        {"max-client-connections", 0, kAny, 1},
        {"warning-apply-duration", 1, kAny, 1}};
    for (const auto& [name, low, high, step] : kRanges) {
      const int64_t value = Pick({low, high, Between(low, high)});
      Gives(Text("read-lease=true;", name, "=", value), name,
            Text(value == 0 ? 0 : std::max(step, value / step * step)));
      Refuses(Text(name, "=", high == kAny || OneIn(2) ? low - 1 : high + 1));
    }
    Gives("election-timeout=700;read-lease=true", "lease", "700000000");
    Gives("read-lease=false", "lease", "0");
    const int shards = Pick({1, 2, 64});
    std::string urls = "http://192.0.2.1:1";
    for (int port = 2; port <= shards; ++port) urls += Text(",http://192.0.2.1:", port);
    Gives(
        Text("listen-peer-urls=", urls, ";initial-advertise-peer-urls=", urls, ";shards=", shards),
        "shards", Text(shards));
    Refuses(Text("shards=", Pick({0, 65})), "between");
    Refuses(PickText({"shards=2", "listen-peer-urls=http://:1,http://:2"}));
  }

  void TryUrls() {
    const auto [url, address] = Pick<std::pair<std::string, std::string>>(
        {{"http://192.0.2.255:65535", "192.0.2.255:65535"},
         {" HTTP://[::]:0 ", "[::]:0"},
         {"http://localhost:1,http://localhost:1", "127.0.0.1:1"},
         {"http://:1", ":1"},
         {"unix:///s", "unix:/s"}});
    const std::string advertised = "advertise-client-urls=http://a:1;";
    Gives(advertised + "listen-client-urls=" + url, "clients", address + " ");
    Gives("listen-client-http-urls=" + url, "clients", "127.0.0.1:2379+" + address + " ");
    Gives("listen-peer-urls=" + url, "peers", address);
    Gives("listen-metrics-urls=" + url, "metrics", address + " ");
    Equal("a metrics URL", Ok("metrics URLs", replica::ParseMetricsUrls(url)).at(0), address);
    Expect("plain metrics need http",
           !replica::ParseMetricsUrls(PickText({"https://:1", "x"})).ok());
    Gives("advertise-client-urls=HTTP://A:1, https://b:2", "urls", "http://A:1+https://b:2");
    const std::string keys = "cert-file=c;key-file=k;";
    Gives(Text(keys, advertised, "listen-client-urls=", url, ",https://:9"), "clients",
          ":9 " + address);
    Gives(Text(keys, "listen-metrics-urls=", url, ",https://:9"), "metrics", address + " :9");
    Gives(keys + "listen-metrics-urls=https://:9", "metrics files", "c,k,,");
    Refuses(PickText({"", "cert-file=c;"}) + "listen-metrics-urls=https://:9", "--key-file");
    Refuses("listen-client-urls=" + url);
    Refuses(keys + "listen-metrics-urls=https://name:9", "expected IP");
    Refuses(keys + advertised + "listen-client-urls=https://:9,http://name:1", "expected IP");
    Gives(keys + advertised + "listen-client-urls=https://:9;listen-metrics-urls=https://:8",
          "metrics", " :8");
    Refuses(advertised + "listen-client-urls=https://:9;auto-tls=true;key-file=k", "cert-file");
    Gives("advertise-client-urls=unix:///s;listen-client-urls=https://192.0.2.1:9;auto-tls=true",
          "client signs", "365 192.0.2.1");
    for (const char* flag : {"listen-peer-urls=", "initial-cluster=default="}) {
      const std::string error =
          Text(replica::ParseNodeConfig(Parse(Text(flag, "http://ann:hush@a:1"))).status());
      Expect("a password is refused and not quoted",
             error.contains("a password") && !error.contains("hush"), error);
    }
    Expect("a socket has no port", !replica::HasPortZero("unix:0"));
    Refuses("advertise-client-urls=http://a:1,https://a:1");
    for (const char* flag : {"listen-client-urls=", "listen-peer-urls=", "listen-metrics-urls=",
                             "advertise-client-urls=", "initial-cluster=default="}) {
      Refuses(advertised + flag +
              PickText({"a:1", "unix://", "http://:1/", "http://a", "http://:x", "http://:-1",
                        "http://:65536", "http://::1:1", "http://[a]:1", "http://[::1:1"}));
      if (flag[0] == 'l')
        Refuses(Text(advertised, flag, "http://",
                     PickText({"name", "1.2.3.256", "1.2.3.-1", "1.2.3.x"}), ":1"));
    }
    Equal("shifted ports",
          absl::StrJoin(
              replica::ShiftPorts(
                  {"a", "unix:1", "a:x", "a:0", "a:65536", "a:65535", "a:65534", "http://a:1/"}, 1),
              " "),
          "a:65535 http://a:2");
    Equal("a socket's URL", replica::UrlOf("http://", "unix:/s"), "unix:///s");
  }

  void TryMembers() {
    Gives("name=a", "members", "*a=localhost:2380");
    Gives("name=a", "default ids", "1");
    Gives("initial-cluster-token=" + Word(), "default ids", "0");
    Gives("initial-advertise-peer-urls=http://a:1", "default ids", "0");
    Gives("initial-cluster-state=existing", "new", "0");
    Gives("initial-cluster-state=new", "new", "1");
    Refuses(PickText({"name=", "name=a=b", "name=a,b", "initial-cluster-state=old"}));
    const std::string own = "name=a;initial-advertise-peer-urls=http://a:1;initial-cluster=";
    const std::string host = PickText({"a", "192.0.2.1"});
    Gives(Text(own, "b=http://b:1, ,a=http://", host, ":1"), "members",
          Text("*a=", host, ":1+b=b:1"));
    for (const char* list : {"a", "=http://a:1", "b=http://a:1", "a=http://a:1,b=http://a:1",
                             "a=http://a:1,b=http://b:0", "a=http://b:1", "a=http://192.0.2.1:2",
                             "a=https://192.0.2.1:1", "a=http://localhost:1"})
      Refuses(own + list);
    Refuses(own + "a=http://a:1;initial-advertise-peer-urls=" +
            PickText({"http://a:1,http://a:2", "http://localhost:1", "x"}));
    const std::string mixed = own + "a=http://a:1,b=https://b:1";
    Refuses(mixed, "--peer-cert-file");
    Gives(mixed + ";peer-auto-tls=true", "members", "*a=http://a:1+b=https://b:1");
    Gives(mixed + ";peer-auto-tls=true", "dial signs", "365 127.0.0.1+a");
    Refuses("listen-peer-urls=https://:1", "partly http");
  }

  void TryTlsPort(const std::string& who) {
    const bool is_peer = who == "peer";
    const std::string flag = is_peer ? ";peer-" : ";";
    const std::string https =
        Text("listen-", who, "-urls=https://", PickText({"", "0.0.0.0", "[::]", "192.0.2.1"}),
             is_peer ? ":1;initial-" : ":1;", "advertise-", who, "-urls=https://192.0.2.1:1");
    const std::string files =
        Text(https, flag, "cert-file=c", flag, "key-file=k", flag, "trusted-ca-file=t");
    for (const char* last : {"cert-file=c", "key-file=k", "trusted-ca-file=t", "auto-tls=true"})
      Gives(Text(files, flag, last), who + " files", "c,k,t,");
    Gives(Text(files, ";", who, "-crl-file=r"), who + " files", "c,k,t,r");
    Gives(files, who + " checks", "server client ");
    Refuses(files + flag + PickText({"cert-file=", "key-file="}));
    const std::string no_ca = files + flag + "trusted-ca-file=";
    is_peer ? Refuses(no_ca) : Gives(no_ca, "client checks", "server ");
    const std::string self_signed = https + flag + "auto-tls=true";
    for (const std::string& check :
         {flag + "client-cert-auth=true", Text(";", who, "-cert-allowed-cn=x, y"),
          Text(";", who, "-cert-allowed-hostname=x,y")}) {
      Gives(files + check, who + " checks",
            check.ends_with("y") ? "server client name x+y" : "server client name ");
      Refuses(no_ca + check, "trusted-ca-file");
      Refuses(self_signed + check, is_peer ? "" : "--trusted-ca-file");
    }
    if (is_peer) Refuses(self_signed + PickText({";peer-crl-file=r", ";peer-trusted-ca-file=t"}));
    Gives(self_signed, who + " checks", is_peer ? "" : "server ");
    const int years = Pick({1, 100});
    Gives(Text(self_signed, ";self-signed-cert-validity=", years), who + " signs",
          Text(365 * years, " 192.0.2.1"));
    Refuses(Text(self_signed, ";self-signed-cert-validity=", Pick({0, 101})));
    for (const auto& [last, speaks] : {std::pair(";tls-min-version=TLS1.3", "3-3"),
                                       {";tls-max-version=TLS1.2", "2-2"},
                                       {";cipher-suites=a, b", "2-3a+b"}})
      Gives(files + last, who + " speaks", Text(speaks, is_peer ? " 0" : " 3"));
    Refuses(files + PickText({";tls-min-version=1", ";tls-max-version=1",
                              ";tls-min-version=TLS1.3;tls-max-version=TLS1.2"}));
  }

  void TryRestart() {
    const replica::Identity identity{
        3, ClusterId(5), NodeId(6), 1, 7, {{NodeId(6), "old", {"old:1"}, {}, false, {}}}};
    const std::string flags =
        PickText({"initial-cluster=nonsense", "shards=2;listen-peer-urls=http://:1,http://:2",
                  "listen-peer-urls=https://:1;peer-auto-tls=true"});
    const replica::NodeConfig config =
        Ok("a restart's settings", replica::ParseRestartConfig(Parse(flags), identity));
    Equal("a restart's identity",
          Text(config.is_restart, config.node.cluster.value(), EffectsOf(config)["members"]),
          "15*old=old:1");
    Equal("the peers' scheme", config.peer_scheme(),
          flags.ends_with("true") ? "https://" : "http://");
    Expect("a restart checks its settings",
           !replica::ParseRestartConfig(Parse("heartbeat-interval=0"), identity).ok());
    Equal("the members beside an identity without any",
          EffectsOf(Ok("a restart's settings", replica::ParseRestartConfig({}, {})))["members"],
          "*default=localhost:2380");
    int64_t number = Between(-1, 0);
    Equal("whether a number is allowed",
          CheckSettings({{"number", &number, "", Setting::NotNegative("")}}).ok(), number == 0);
    std::string word = PickText({"a", "b", "c"});
    Equal("whether a word is allowed",
          CheckSettings({{"word", &word, "", Setting::OneOf({"a", "b"})}}).ok(), word != "c");
  }

  // A wildcard stands for both IP families, unless another address has its port.
  void TryWildcards() {
    replica::NodeOptions node;
    const auto lists = {&node.peer_listen, &node.client_listen, &node.client_listen_plain,
                        &node.metrics_listen, &node.metrics_listen_tls};
    const std::string host = PickText({"0.0.0.0", "[::]", "192.0.2.1"});
    const std::string port = PickText({":0", ":1", ":1"});
    const std::string other_port = PickText({port, ":2"});
    PickFrom(lists)->push_back(host + port);
    PickFrom(lists)->push_back("192.0.2.2" + other_port);
    AddressRecorder below;
    below.is_taken = OneIn(3);
    Equal("whether a port is bound", replica::WildcardNetwork(below, node).Listen(host + port).ok(),
          !below.is_taken);
    const bool is_dual = host != "192.0.2.1" && (port == ":0" || port != other_port);
    Equal("the bound addresses", below.tried,
          Text(is_dual ? port + " " : "", !is_dual || below.is_taken ? host + port + " " : ""));
  }

  std::string subject_;
  std::set<std::string> tried_;
};

}  // namespace

void TrySettings(const Setup& setup) { SettingsTrial(setup).Run(); }

}  // namespace lockstep::components
