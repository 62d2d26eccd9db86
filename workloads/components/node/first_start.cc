// What a server asks others before its node starts: the SRV records of its cluster, whether it may
// join, and whether --force-new-cluster would remove running members. The workload `operations` has
// the joins that succeed.
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/node/admin_service.h"
#include "framework/node/peers/join.h"
#include "framework/node/peers/peer_schemes.h"
#include "server/admin/admin.pb.h"
#include "server/admin/admin_guard.h"
#include "server/bootstrap/auto_bootstrap.h"
#include "server/bootstrap/force_check.h"
#include "server/bootstrap/srv_records.h"
#include "server/serve_join.h"
#include "workloads/components/edge/grpc_port.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

class FirstStartTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    Steps(30, [this] { ReadSrvAnswer(); });
    Fleet& fleet = setup_.stage.scenario().Make<Fleet>(setup_.stage, size_t{3});
    replica::NodeOptions options = QuietOptions();
    options.backup.service = "text";
    options.raft.first_election_ticks = 2;
    server::GuardAdminMethods({.token = "secret"}, options);
    for (size_t member = 0; member < fleet.size(); ++member) fleet.Start(member, options);
    WatchFounding();
    fleet.AwaitLeader(fiber_);
    AwaitAllStarted();
    Steps(4, [this] { CallAdmin(); });
    Steps(12, [this] { JoinByMistake(); });
    Steps(3, [this] { InterruptBootstrap(); });
    RefuseUnsafeReplacement();
    Steps(24, {&FirstStartTrial::JoinScriptedCluster, &FirstStartTrial::JoinScriptedCluster,
               &FirstStartTrial::RestartWithJoin, &FirstStartTrial::ReplaceRemovedMember});
    for (size_t member = 0; member < fleet.size(); ++member) {
      Ok("a stop", fleet.Stop(fiber_, member));
      Steps(8, [&] { Force(fleet.size() - member - 1); });
    }
    fleet.PowerOff(fiber_);
  }

 private:
  static std::string Number(uint64_t value) {
    return {static_cast<char>(value >> 8), static_cast<char>(value)};
  }

  static std::string Record(uint64_t type, const std::string& data) {
    // The root as its name, the class IN, and no time to live.
    return Text('\0', Number(type), Number(1), Number(0), Number(0), Number(data.size()), data);
  }

  static std::string SrvRecord(uint64_t priority, uint64_t weight, const std::string& host) {
    const std::string name = host.empty() ? "" : static_cast<char>(host.size()) + host;
    return Record(33, Number(priority) + Number(weight) + Number(2380) + name + '\0');
  }

  static std::string Answer(const std::vector<std::string>& records) {
    return Number(1) + Number(0x8180) + Number(0) + Number(records.size()) + Number(0) + Number(0) +
           absl::StrJoin(records, "");
  }

  void ReadSrvAnswer() {
    // Neither an address nor the target "." names a member.
    std::vector<std::string> records = {Record(1, "abcd"), SrvRecord(0, 0, "")};
    std::vector<std::string> wanted;
    uint64_t priority = 0;
    uint64_t weight = 1000;
    for (uint64_t left = Below(5); left > 0; --left) {
      if (OneIn(2)) {
        weight -= 1 + Below(100);
      } else {
        ++priority;
        weight = 1000;
      }
      const std::string host = Word();
      wanted.push_back(Text("n", host, ":2380"));
      const auto place = static_cast<ptrdiff_t>(Below(records.size() + 1));
      records.insert(records.begin() + place, SrvRecord(priority, weight, "N" + host));
    }
    const std::string answer = Answer(records);
    Equal("the members in DNS", absl::StrJoin(Ok("records", server::ParseSrvRecords(answer)), ","),
          absl::StrJoin(wanted, ","));
    const std::string cut = answer.substr(0, Below(answer.size()));
    records.push_back(
        PickText({SrvRecord(0, 0, "a,b"), Record(33, "short"), Record(33, "123456\xff\xff")}));
    for (const std::string& bad : {cut, Answer(records)}) {
      HasCode("a malformed DNS answer", server::ParseSrvRecords(bad).status(),
              absl::StatusCode::kInvalidArgument);
    }
  }

  // A script that waits for a leader must not take a new cluster for one that needs an upgrade.
  void WatchFounding() {
    edge::Metadata metadata;
    metadata.Add("authorization", "Bearer secret");
    edge::GrpcChannel channel(environment_.scheduler, environment_.network, "n1:2379");
    adminpb::StatusResponse status;
    bool has_answered_alone = false;
    // The founding takes only a few round trips.
    for (const MonoTime end = now() + Seconds(20); status.leader() == 0; Sleep(Microseconds(100))) {
      Expect("a new cluster elects a leader", now() < end);
      const edge::GrpcResult result =
          channel.Call(fiber_, replica::kStatusMethod, "", {now() + Seconds(5), &metadata});
      if (!result.ok()) continue;
      Expect("a status parses", status.ParseFromString(result.response));
      has_answered_alone = has_answered_alone || status.leader() == 0;
    }
    Expect("a status needs no leader", has_answered_alone);
    Equal("the first protocol version", status.protocol_version(), wire::kProtocolVersion);
  }

  // A member that has never started does not count towards a majority.
  void AwaitAllStarted() {
    for (int i = 0;; ++i, Sleep()) {
      Expect("all members publish that they have started", i < 100);
      cluster_ = Ok("a member list", replica::AskForJoinInfo(fiber_, environment_.network,
                                                             "n1:2380", now() + Seconds(1)));
      if (std::ranges::all_of(cluster_.list.members, &replica::Member::has_started)) return;
    }
  }

  void CallAdmin() {
    const std::string token = PickText({"secret", "wrong"});
    edge::Metadata metadata;
    metadata.Add("authorization", "Bearer " + token);
    edge::GrpcChannel channel(environment_.scheduler, environment_.network, "n1:2379");
    const edge::GrpcResult result =
        channel.Call(fiber_, replica::kStatusMethod, "", {now() + Seconds(5), &metadata});
    Equal("an admin call's code", edge::GrpcCodeName(result.code),
          edge::GrpcCodeName(token == "secret" ? edge::GrpcCode::kOk
                                               : edge::GrpcCode::kUnauthenticated));
  }

  static replica::NodeConfig Newcomer() {
    replica::NodeConfig config;
    config.node.name = "new";
    config.node.names[NodeId(9)] = "new";
    config.node.peer_listen = config.node.peer_advertise = {"client:2380"};
    config.node.backup.service = "text";
    return config;
  }

  // It has no admin token, so the fleet refuses every change.
  std::unique_ptr<client::Connection> Connect(Fiber& fiber, const char* address = "n1:2379") {
    client::Settings settings;
    settings.targets.push_back({address, address});
    auto connection = std::make_unique<client::Connection>(settings);
    Ok("a client", connection->Prepare(fiber, {environment_.scheduler, environment_.network,
                                               environment_.clock, environment_.trace}));
    return connection;
  }

  void JoinByMistake() {
    replica::NodeConfig config = Newcomer();
    adminpb::MemberListResponse list = ListOfFleet("text", OneIn(2));
    const std::string advice = PickText(
        {"runs the service 'text'", "set --shards", "choose another --name", "check the network",
         "the list of members is malformed", "the same --admin-token-file"});
    if (advice.starts_with("runs")) config.node.backup.service = "shop";
    if (advice.ends_with("--shards")) config.shards = 2;
    if (advice.ends_with("--name")) config.node.name = "n1";
    if (advice.ends_with("network")) list.mutable_header()->set_cluster_id(77);
    const std::string answer = advice.ends_with("malformed") ? "\xff" : list.SerializeAsString();
    replica::PeerNetwork peers(environment_.network, environment_.network,
                               replica::PeerNetwork::NoCertificates());
    const absl::Status joined = server::JoinAsNewMember(fiber_, *Connect(fiber_), peers, answer,
                                                        environment_.random, trace_, config);
    Contains("the way out of a refused join", Text(joined), advice);
    Equal("whether waiting may help", absl::IsUnavailable(joined), advice.ends_with("network"));
    Expect("a refused node has no identity", config.self == NodeId());
  }

  // A client port that answers as a step has decided, and counts the changes of members.
  struct ScriptedCluster final {
    explicit ScriptedCluster(FirstStartTrial& trial)
        : port(trial.environment_, trial.server_network_, {}, false) {
      const auto change = [this](Fiber&, const edge::GrpcRequest& request, std::string* response) {
        const auto asked = replica::DecodeMemberChange(std::string(request.message));
        for (const replica::MemberStep& step : asked.value_or(replica::MemberChange()).steps)
          steps.push_back(step);
        *response = change_results.at(std::min(changes++, change_results.size() - 1));
        return edge::GrpcStatus(change_code, "");
      };
      port.registry.AddUnary(replica::kChangeMembersMethod, change);
      port.registry.AddUnary("/etcdserverpb.Cluster/MemberAdd", change);
      port.registry.AddUnary("/etcdserverpb.Cluster/MemberList",
                             [this](Fiber&, const edge::GrpcRequest&, std::string* response) {
                               *response = list;
                               return edge::GrpcStatus(list_code, "");
                             });
    }

    GrpcPort port;
    std::string list;
    edge::GrpcCode list_code = edge::GrpcCode::kOk;
    edge::GrpcCode change_code = edge::GrpcCode::kOk;
    std::vector<std::string> change_results;  // in order; the last one repeats
    size_t changes = 0;
    std::vector<replica::MemberStep> steps;  // of all changes
  };

  static std::string ResultOf(replica::MemberRefusal refusal) {
    return {static_cast<char>(refusal)};
  }

  adminpb::MemberListResponse ListOfFleet(const std::string& service, bool has_newcomer) const {
    adminpb::MemberListResponse list;
    list.mutable_header()->set_cluster_id(cluster_.cluster.value());
    list.mutable_header()->set_service(service == "kv" ? "" : service);
    adminpb::Member& other = *list.add_members();
    other.set_id(1);
    other.set_name("n1");
    other.add_peerurls("http://n1:2380");
    if (has_newcomer) list.add_members()->add_peerurls("http://client:2380");
    return list;
  }

  void JoinScriptedCluster() {
    using enum replica::MemberRefusal;
    replica::NodeConfig config = Newcomer();
    const bool is_kv = OneIn(2);
    config.node.backup.service = is_kv ? "kv" : "text";
    const std::string event =
        PickText({"added", "listed", "bad URL", "denied", "down", "unhealthy once", "full"});
    Given(Text(event, " in ", config.node.backup.service));
    ScriptedCluster cluster(*this);
    adminpb::MemberListResponse list = ListOfFleet(config.node.backup.service, event == "listed");
    if (event == "bad URL") list.add_members()->add_peerurls("n3");
    cluster.list = list.SerializeAsString();
    cluster.change_results = {ResultOf(kNone)};
    if (event == "down") cluster.list_code = edge::GrpcCode::kUnavailable;
    if (event == "denied") cluster.change_code = edge::GrpcCode::kPermissionDenied;
    // etcd's method refuses by its status alone.
    const bool is_unhealthy = event == "unhealthy once" && !is_kv;
    const bool is_full = event == "full" && !is_kv;
    if (is_unhealthy) cluster.change_results = {ResultOf(kUnhealthy), ResultOf(kNone)};
    if (is_full) cluster.change_results = {ResultOf(kTooManyMembers)};

    const MonoTime start = now();
    const absl::Status joined = server::AddSelf(fiber_, *Connect(fiber_, kAddress), config);
    const bool asks = event != "listed" && event != "bad URL" && event != "down";
    Equal("the requests to add a node", cluster.changes, is_unhealthy ? 2 : int{asks});
    Equal("whether it waits for the cluster", now() - start >= Seconds(10), event == "down");
    if (event == "bad URL") return Contains("what is wrong", Text(joined), "n3");
    if (is_full) return Contains("what is wrong", Text(joined), "the cluster is full");
    if (event == "down" || event == "denied")
      return Contains("the way out", Text(joined), is_kv ? "--join-user" : "--admin-token-file");
    Ok("a join", joined);
    Equal("the members to ask", absl::StrJoin(config.node.members.at(NodeId(1)), ""),
          "http://n1:2380");
    Expect("a node that joins founds nothing", !config.is_new_cluster);
  }

  // The removal of an earlier attempt has timed out, and has then succeeded.
  void ReplaceRemovedMember() {
    using enum replica::MemberRefusal;
    replica::NodeConfig config = Newcomer();
    const bool is_whole = OneIn(2);
    ScriptedCluster cluster(*this);
    cluster.change_results = {ResultOf(kNotFound),
                              ResultOf(kNone) + (is_whole ? EncodeMemberList(cluster_.list) : "x")};
    replica::PeerNetwork peers(environment_.network, environment_.network,
                               replica::PeerNetwork::NoCertificates());
    adminpb::MemberListResponse list = ListOfFleet("text", true);
    adminpb::Member& old = *list.mutable_members(1);
    old.set_id(7);
    old.set_islearner(OneIn(2));
    const absl::Status joined =
        server::JoinAsNewMember(fiber_, *Connect(fiber_, kAddress), peers, list.SerializeAsString(),
                                environment_.random, trace_, config);
    Equal("a replacement", Text(joined.ok(), config.self != NodeId(), cluster.steps.size()),
          Text(is_whole, is_whole, 2));
    const replica::MemberStep& removal = cluster.steps[0];
    const replica::MemberStep& addition = cluster.steps[1];
    Expect("the old member is removed", removal.kind == replica::MemberStep::Kind::kRemove &&
                                            removal.member.id == NodeId(old.id()));
    Expect("a member with a new id is added", addition.kind == replica::MemberStep::Kind::kAdd &&
                                                  addition.member.id != NodeId() &&
                                                  addition.member.id != removal.member.id);
    Equal("whether the new member is a learner", addition.member.is_learner, old.islearner());
    Contains("its peer URL", absl::StrJoin(addition.member.peers, ","), "client:2380");
    if (is_whole) {
      Expect("the node has the identity that the cluster knows", config.self == addition.member.id);
    }
    Equal("its warnings", trace_.Take("bootstrap.replacing").size(), 1);
  }

  // The member that this node would replace has a copy that the cluster still needs.
  void RefuseUnsafeReplacement() {
    replica::NodeConfig config = Newcomer();
    ScriptedCluster cluster(*this);
    cluster.change_results = {ResultOf(replica::MemberRefusal::kUnhealthy) +
                              "it has the last copy"};
    replica::PeerNetwork peers(environment_.network, environment_.network,
                               replica::PeerNetwork::NoCertificates());
    const absl::Status joined = server::JoinAsNewMember(
        fiber_, *Connect(fiber_, kAddress), peers, ListOfFleet("text", true).SerializeAsString(),
        environment_.random, trace_, config);
    HasCode("an unsafe replacement", joined, absl::StatusCode::kUnavailable);
    Contains("its cause", Text(joined), "it has the last copy");
    Contains("its way out", Text(joined), "member remove --force");
    Equal("the requests of a refused replacement", cluster.changes, 1);
    Expect("a refused node has no identity", config.self == NodeId());
  }

  void RestartWithJoin() {
    const std::string answer = PickText({"same", "other", "other", "none", "malformed", "empty"});
    Given(answer);
    ScriptedCluster cluster(*this);
    cluster.list = ListOfFleet("text", false).SerializeAsString();
    if (answer == "none") cluster.list_code = edge::GrpcCode::kUnavailable;
    if (answer == "malformed" || answer == "empty") cluster.list = answer == "empty" ? "" : "\xff";
    const ClusterId own = answer == "same" ? cluster_.cluster : ClusterId(77);
    HasCode("a restart with --join",
            server::CheckSameCluster(fiber_, *Connect(fiber_, kAddress), {kAddress}, own),
            answer == "other" ? absl::StatusCode::kFailedPrecondition : absl::StatusCode::kOk);

    // The fleet was founded with its members' names, so it has not taken anybody's place.
    replica::NodeConfig config = Newcomer();
    config.node.bootstrap_peers = {"n1:2380", "n1:1"};
    const replica::Identity identity{
        .cluster = own, .node = NodeId(1), .initial = cluster_.list.initial};
    Expect("a founded cluster supplants none",
           !server::IsSupplanted(fiber_, environment_.network, identity, config));
  }

  void InterruptBootstrap() {
    replica::NodeConfig config = Newcomer();
    const bool has_members_url = OneIn(2);
    if (has_members_url) config.node.peer_advertise = {"n2:2380"};
    fiber::Event interrupted;
    interrupted.Set();
    const auto connect = [](Fiber&) -> absl::StatusOr<std::unique_ptr<client::Connection>> {
      return absl::UnavailableError("no route");
    };
    HasCode("an interrupted bootstrap",
            server::Bootstrap(
                fiber_, {environment_.network, environment_.random, trace_, interrupted, connect},
                config),
            absl::StatusCode::kCancelled);
    std::vector<RecordedTrace::Fields> waits = trace_.Take("bootstrap.waiting");
    Equal("reports of waiting", waits.size(), 1);
    Contains("why a node waits", waits[0]["reason"],
             has_members_url ? "a member with data runs at n2:2380" : "no route");
  }

  // The member n1 has stopped, and `running` others have not.
  void Force(size_t running) {
    server::ForcedMember member{.cluster = cluster_, .id = NodeId(1), .is_flag_left_on = OneIn(2)};
    const std::string oddity =
        PickText({"", "", "", "old list", "copy", "other cluster", "alone", "removed"});
    replica::NodeOptions node;
    node.peer_listen = node.peer_advertise = {"n1:2381"};
    if (oddity != "copy") (OneIn(2) ? node.peer_listen : node.peer_advertise) = {"n1:2380"};
    if (oddity == "old list") member.cluster.list.version = 0;
    if (oddity == "other cluster") member.cluster.cluster = ClusterId(77);
    if (oddity == "removed") member.id = NodeId(9);
    if (oddity == "alone") member.cluster.list.members.resize(1);
    Given(Text(oddity, " with ", running, member.is_flag_left_on ? ", flag left on" : ""));
    const auto verdict = server::MayForceNewCluster(fiber_, environment_.network, node, member);
    const bool has_quorum = running > 0 && (oddity.empty() || oddity == "old list");
    if (oddity == "alone" || has_quorum == member.is_flag_left_on)
      return Equal("whether a recovery begins", Ok("a forced start", verdict), !has_quorum);
    HasCode("a mistaken recovery", verdict.status(), absl::StatusCode::kFailedPrecondition);
    Contains("the way out", Text(verdict.status()),
             has_quorum ? "stop all others first" : "delete the file FORCED");
  }

  replica::JoinInfo cluster_;
};

}  // namespace

void TryFirstStart(const Setup& setup) { FirstStartTrial(setup).Run(); }

}  // namespace lockstep::components
