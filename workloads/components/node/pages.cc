// Every page that a node lists, over each transport that serves it. A page without an oracle here
// fails the run.
#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/diagnostics/member_report.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/node/admin_service.h"
#include "framework/node/modules/group_modules.h"
#include "workloads/components/edge/http2_peer.h"
#include "workloads/components/node/served_node.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

// Troubles that a node's group is made to show.
struct MadeUpFacts final {
  replica::ShardCounts counts;
  bool lacks_space = false;
  bool has_failing_disk = false;
  std::string failing_call;  // empty: none
};

class MadeUpGroup final : public replica::GroupClient {
 public:
  MadeUpGroup(const GroupClient& real, const MadeUpFacts& facts)
      : GroupClient(real), facts_(facts) {}

  absl::StatusOr<replica::ReplicaStatus> Status(Fiber& fiber, MonoTime deadline) override {
    RETURN_IF_ERROR(Begin("Status"));
    ASSIGN_OR_RETURN(replica::ReplicaStatus status, GroupClient::Status(fiber, deadline));
    status.no_space = facts_.lacks_space;
    return status;
  }
  absl::StatusOr<replica::ShardCounts> Counts(Fiber&, MonoTime) override {
    RETURN_IF_ERROR(Begin("Counts"));
    return facts_.counts;
  }
  absl::StatusOr<std::shared_ptr<const replica::MemberList>> Members(Fiber& fiber,
                                                                     MonoTime deadline) override {
    RETURN_IF_ERROR(Begin("Members"));
    return GroupClient::Members(fiber, deadline);
  }
  absl::StatusOr<std::vector<replica::StorageCounts>> Storage(Fiber& fiber,
                                                              MonoTime deadline) override {
    RETURN_IF_ERROR(Begin("Storage"));
    return GroupClient::Storage(fiber, deadline);
  }

 private:
  absl::Status Begin(std::string_view call) const {
    return call == facts_.failing_call ? absl::UnavailableError("injected") : absl::OkStatus();
  }

  const MadeUpFacts& facts_;
};

class PagesTrial final : public ServedNodeTrial {
 public:
  using ServedNodeTrial::ServedNodeTrial;

  void Run() {
    using Self = PagesTrial;
    StartAll(/*is_new_cluster=*/true);
    const std::map<std::string, void (Self::*)()> oracles = {{"/metrics", &Self::Metrics},
                                                             {"/health", &Self::Health},
                                                             {"/livez", &Self::Live},
                                                             {"/readyz", &Self::Ready},
                                                             {kModulePage, &Self::OwnPage}};
    std::vector<std::string> pages = absl::StrSplit(Get("/"), absl::ByAnyChar(", \n"));
    std::erase_if(pages, [](const std::string& word) { return !word.starts_with('/'); });
    for (const std::string& page : pages)
      Expect("each page has an oracle in pages.cc",
             oracles.contains(page) || page.starts_with("/readyz/"), page);
    Steps(1, {&Self::AssessCluster});
    Steps(1, {&Self::UseUpConnections, &Self::SlowDownDisk});
    Steps(24, [&] {
      DrawTroubles();
      (this->*PickFrom(oracles).second)();
    });
    state_ = {};
    fleet_.host(member_).disk().set_capacity(uint64_t{1} << 32);
    Steps(6, {&Self::ReportMadeUpFacts});
    if (fleet_.size() > 1) Steps(1, {&Self::LoseMembers, &Self::Diverge});
    if (fleet_.size() == 1 && !is_http_only_ && OneIn(2)) Steps(1, {&Self::KeepRefusing});
    fleet_.PowerOff(fiber_);
  }

 private:
  // Returns the status, a space and the body.
  std::string Get(const std::string& target) {
    Given(target);
    if (!is_http_only_ && OneIn(3)) {
      Http2Peer peer(Dial(Name() + ":2379"));
      peer.Send(fiber_, frames::Hello(1 << 20) +
                            frames::Frame(frames::kWindowUpdate, 0, 0, frames::Be32(1 << 20)) +
                            frames::Headers(1, {{":method", "GET"}, {":path", target}},
                                            frames::kEndStream));
      for (int i = 0; i < 2000 && !peer.streams[1].has_ended; ++i)
        peer.Collect(fiber_, Milliseconds(10));
      Expect("an HTTP/2 page ends", peer.streams[1].has_ended);
      return Text(peer.streams[1].headers[":status"], " ", peer.streams[1].data);
    }
    const edge::HttpRequest request{"GET", target, {}, ""};
    const edge::HttpResponse response =
        tls_ && OneIn(8) ? SendOverTls(request)
                         : SendHttp(request, is_http_only_ || OneIn(2) ? 2381 : 2379);
    return Text(response.status, " ", response.body);
  }

  MadeUpFacts DrawFacts() {
    MadeUpFacts facts;
    facts.lacks_space = OneIn(2);
    facts.has_failing_disk = OneIn(2);
    if (OneIn(3)) facts.failing_call = PickText({"Status", "Counts", "Members", "Storage"});
    for (const GroupId group : {GroupId(1), GroupId(2)}) {
      if (OneIn(2)) facts.counts.flapping.insert(group);
      if (OneIn(2))
        facts.counts.deploy_troubles[group] = {
            Condition::Severity::kCritical, "awaited", "it waits", {}};
    }
    facts.counts.diverged[GroupId(1)] = {raft::Index(1), "it differs", OneIn(2), true, OneIn(2)};
    return facts;
  }

  absl::StatusOr<std::string> ReportOn(const MadeUpFacts& facts) {
    absl::StatusOr<std::string> text;
    fleet_.RunOn(fiber_, member_, [&](Fiber& fiber, replica::GroupClient& real_group) {
      runtime::Environment& real = fleet_.host(member_).environment(ShardId(0));
      sim::FailingDisk disk(real.disk, facts.has_failing_disk ? 0 : sim::FailingDisk::kNever);
      runtime::Environment environment{
          real.node, real.shard,   real.scheduler, real.clock,        real.random, real.network,
          disk,      real.offload, real.mailbox,   real.fault_points, real.trace};
      MadeUpGroup group(real_group, facts);
      const auto report = diagnostics::ReportMember(fiber, group, environment,
                                                    replica::GroupModules::OfNode(group).node());
      if (report.ok()) {
        text = boost::json::serialize(*report);
      } else {
        text = report.status();
      }
    });
    return text;
  }

  // The member's report must have each fact and no other, or fail as a whole.
  void ReportMadeUpFacts() {
    const MadeUpFacts facts = DrawFacts();
    const absl::StatusOr<std::string> report = ReportOn(facts);
    if (!facts.failing_call.empty())
      return HasCode("a report without its facts", report.status(), absl::StatusCode::kUnavailable);
    Ok("a report", report.status());
    const replica::ShardCounts& counts = facts.counts;
    const replica::Divergence& divergence = counts.diverged.begin()->second;
    const std::map<std::string, bool> parts = {
        {R"("disk_full":true)", facts.lacks_space},
        {R"("disk_free_bytes":0,)", facts.has_failing_disk},
        {R"("connected":false)", fleet_.size() > 1},
        {"it differs", !divergence.is_conflict || !divergence.is_in_majority},
        {"it waits", !counts.deploy_troubles.empty()},
        {"it waits; so do 1 more groups", counts.deploy_troubles.size() == 2},
        {"pauses writes: the main group", counts.flapping.contains(GroupId(1))},
        {"pauses writes: the main group and 1 more", counts.flapping.size() == 2},
        {"pauses writes: group 2", counts.flapping == std::set{GroupId(2)}}};
    for (const auto& [part, is_due] : parts) {
      Expect("a report has exactly the facts", absl::StrContains(*report, part) == is_due,
             Text(part, " in ", *report));
    }
  }

  edge::HttpResponse SendOverTls(const edge::HttpRequest& request) {
    const auto network =
        edge::TlsNetwork::Open(
            fiber_, {environment_.scheduler, environment_.network, environment_.clock, trace_},
            {{}, [this](Fiber&) { return *tls_; }})
            .value();
    return Ok(
        "a page over TLS",
        edge::HttpClient(*network, Name() + ":2382").Send(fiber_, request, now() + Seconds(20)));
  }

  void ExpectMetrics(const std::map<std::string, uint64_t>& wanted) {
    const std::string text = Get("/metrics");
    for (const auto& [series, value] : wanted) {
      const size_t at = std::min(text.find(Text("\n", series, " ")), text.size() - 1) + 1;
      Equal("a metric", text.substr(at, text.find('\n', at) - at), Text(series, " ", value));
    }
    Contains("the metrics", text,
             "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total 1.5\n");
  }

  void Metrics() {
    const replica::ReplicaStatus truth = Truth();
    std::map<std::string, uint64_t> wanted = {
        {"lockstep_up", 1},
        {"lockstep_has_leader", 1},
        {"lockstep_is_leader", truth.leader == NodeId(member_ + 1)},
        {"lockstep_raft_term", truth.term.value()},
        {"lockstep_awaits_state", 0},
        {"lockstep_abstains", 0},
        {"lockstep_log_out_of_space", 0},
        {"lockstep_store_out_of_space", 0},
        {"lockstep_leader_disk_stalls_total", truth.disk_stalls},
        {"lockstep_machine_version_max", 2},
        {"lockstep_diverged_groups", 0},
        {"lockstep_agreed_protocol_version", wire::kProtocolVersion},
        {"lockstep_machine_version", 2},
        {"lockstep_client_connections_max", kConnectionsMax},
        {R"(module_figure{text="\"\\\n"})", 7},
        {"process_start_time_seconds", 2},
        {"process_resident_memory_bytes", 3},
        {"process_virtual_memory_bytes", 4},
        {"process_open_fds", 5},
        {"os_fd_used", 5},
        {"process_max_fds", 6},
        {"os_fd_limit", 6},
        {"etcd_server_health_success", answers_[member_][1]},
        {"etcd_server_health_failures", answers_[member_][0]}};
    if (tls_)
      wanted.insert(
          {{R"(lockstep_certificate_expiry_timestamp_seconds{use="peer"})", 4'000'000'000},
           {R"(lockstep_certificate_expiry_timestamp_seconds{use="metrics-ca"})", 4'000'000'001}});
    if (!is_http_only_) {
      Call(kModuleMethod, "");
      wanted
          [R"(grpc_server_started_total{grpc_method="Call",grpc_service="t.Module",grpc_type="unary"})"] =
              ++calls_[member_];
    }
    ExpectMetrics(wanted);
  }

  void ExpectHealth(const std::string& query, const std::string& reason,
                    const std::string& warnings = "") {
    ++answers_[member_][reason.empty() ? 1 : 0];
    Equal("/health", Get("/health?" + query),
          Text(reason.empty() ? R"(200 {"health":"true)" : R"(503 {"health":"false)",
               R"(","reason":")", reason, "\"",
               query == "verbose" ? ",\"warnings\":[" + warnings + "]}" : "}"));
  }

  void Health() {
    const std::string excluded = PickText({"", "OWN", "NOSPACE"});
    const std::string alarm = !Alarm().empty() && Alarm() != excluded   ? Alarm()
                              : is_disk_short_ && excluded != "NOSPACE" ? "NOSPACE"
                                                                        : "";
    ExpectHealth(PickText({"exclude=", "serializable=true&exclude=x&exclude="}) + excluded,
                 alarm.empty() ? "" : "ALARM " + alarm);
    Contains("a malformed query",
             Get(PickText({"/health?exclude=%", "/health?verbose=%", "/health?serializable=%",
                           "/readyz?exclude=%", "/livez?verbose=%"})),
             "400 ");
  }

  void Live() {
    Equal("/livez", Get(PickText({"/livez", "/livez/serializable_read"})), "200 ok\n");
    Equal("a verbose /livez", Get("/livez?verbose&exclude=serializable_read"),
          "200 [+]serializable_read ok\nok\n");
  }

  void Ready() {
    const std::map<std::string, bool> checks = {{"data_corruption", Alarm() != "CORRUPT"},
                                                {"module", state_.is_ready},
                                                {"serializable_read", true},
                                                {"linearizable_read", true},
                                                {"non_learner", true}};
    const auto [excluded, passes] = PickFrom(checks);
    Equal("a single check", Get("/readyz/" + excluded).substr(0, 3), passes ? 200 : 503);
    const std::string page = Get("/readyz?verbose&exclude=" + excluded);
    bool is_ready = true;
    for (const auto& [name, is_good] : checks) {
      Equal("whether /readyz has a line", absl::StrContains(page, (is_good ? "[+]" : "[-]") + name),
            name != excluded);
      is_ready &= is_good || name == excluded;
    }
    Contains("/readyz", page, is_ready ? "200 [" : "503 [");
  }

  void OwnPage() {
    const std::string page = Get(kModulePage + PickText({"", "?finite"}));
    Expect("a page's exception is hidden",
           state_.throws ? page.starts_with("500 ") && !absl::StrContains(page, "hush")
                         : page == "200 fine",
           page);
    Contains("a missing page", Get("/missing"), "404 there are /metrics, ");
    Equal("a POST to a page", SendHttp({"POST", "/health", {}, ""}, 2381).status, 405);
    Equal("a malformed request", SendHttp({"GET", "/a b", {}, ""}, Pick({2379, 2381})).status, 400);
  }

  // The first scrape starts an assessment.
  void AssessCluster() {
    member_ = fleet_.AwaitLeader(fiber_);
    const bool is_healthy = OneIn(2);
    state_.alarm = is_healthy ? "" : "OWN";
    ExpectMetrics({{R"(lockstep_health_status{status="unknown"})", 1}});
    Sleep(Seconds(1));
    ExpectMetrics(
        {{R"(lockstep_health_status{status="healthy"})", is_healthy},
         {"lockstep_health_spare_nodes", fleet_.size() / 2},
         {R"(lockstep_health_zone_is_spare{zone="z0"})", fleet_.size() / 2},
         {is_healthy
              ? "lockstep_up"
              : R"(lockstep_health_condition{check="alarm",severity="critical",member="n1"})",
          1},
         {"lockstep_raft_applied_index", Truth().applied.value()},
         {"lockstep_raft_commit_index", Truth().commit.value()},
         {"lockstep_raft_last_index", Truth().last_index.value()}});
    state_.alarm.clear();
  }

  void UseUpConnections() {
    std::vector<std::unique_ptr<runtime::Stream>> streams(kConnectionsMax);
    for (auto& stream : streams) stream = Dial(Name() + ":2379");
    Sleep();
    ExpectHealth("", "TOO MANY CONNECTIONS");
    ExpectHealth(PickText({"serializable=true", "exclude=CONNECTIONS"}), "");
    Contains("the report", Call(replica::kDiagnoseMethod, "").response, "connections_exhausted");
  }

  void SlowDownDisk() {
    ExpectHealth("verbose", "");
    if (fleet_.size() > 1) return;
    fleet_.host(0).disk().Hang(setup_.stage.world().now() + Milliseconds(1200));
    Ok("a command", fleet_.Ask(fiber_, 0, "x"));
    ExpectHealth("verbose", "",
                 R"("the disk is slow: a data sync of the log took a second or more")");
    Contains("the report", Call(replica::kDiagnoseMethod, "").response, R"("slow_fsync":true)");
  }

  void KeepRefusing() {
    for (const bool refuses : {true, false}) {
      state_.throws = refuses;
      for (int second = 0; second < 32; ++second) {
        Call(kModuleMethod, "");
        Sleep(Seconds(1));
      }
      Equal("whether refusals are reported",
            absl::StrContains(Call(replica::kDiagnoseMethod, "").response, "requests_refused"),
            refuses);
    }
    // A slow fsync is forgotten after a minute.
    ExpectHealth("verbose", "");
    Contains("the report", Call(replica::kDiagnoseMethod, "").response, R"("slow_fsync":false)");
  }

  void Diverge() {
    Ok("a command", fleet_.Ask(fiber_, 0, kDivergingCommand));
    Sleep(Seconds(4));
    for (const size_t member : {0, 2}) {
      member_ = member;
      const bool is_odd = member == 2;
      Contains(
          "/health after a divergence", Get("/health?verbose"),
          is_odd ? "ALARM DIVERGED" : R"("reason":"","warnings":["replicas of group 1 differ)");
      Contains("the report", Call(replica::kDiagnoseMethod, "").response,
               is_odd ? R"("in_majority":false)" : R"("in_majority":true)");
      const replica::Divergence truth = Truth().divergence.value();
      ExpectMetrics({{"lockstep_diverged_groups", 1},
                     {R"(lockstep_divergence_index{group="1"})", truth.index.value()}});
      Contains("the status", Call(replica::kStatusMethod, "").response, truth.message);
      Equal("/readyz after a divergence", Get("/readyz/data_corruption").substr(0, 3),
            is_odd ? 503 : 200);
      Expect("an excluded alarm is left out",
             !absl::StrContains(Get("/health?serializable=true&exclude=DIVERGED"), "ALARM"));
    }
  }

  void LoseMembers() {
    member_ = 0;
    Ok("a stop", fleet_.Stop(fiber_, 1));
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(1));
    ExpectHealth("verbose", "", R"("member 2 is not connected")");
    const std::string request = PickText({"", "stop n3", "remove n3", "stop n2", "remove n2"});
    const edge::GrpcResult risks = Call(replica::kCheckMemberMethod, request);
    Expect("only the stopped member is spare",
           risks.ok() && risks.response.empty() == request.ends_with("n2"),
           risks.message + risks.response);
    fleet_.host(2).Kill();
    Sleep(Seconds(4));
    ExpectHealth("verbose", "RAFT NO LEADER",
                 R"("member 2 is not connected","member 3 is not connected")");
    ExpectHealth("serializable=true", "");
    ExpectMetrics({{"lockstep_has_leader", 0}});
    Live();
    if (OneIn(3))
      return Contains("/readyz without a quorum", Get("/readyz/linearizable_read"), "503 [-]");
    const auto [method, argument] =
        Pick<std::pair<const char*, const char*>>({{replica::kCheckMemberMethod, ""},
                                                   {replica::kAcceptClockMethod, ""},
                                                   {replica::kReleaseOutboxMethod, ""},
                                                   {replica::kMemberListMethod, "\b\001"}});
    Expect("a method needs a quorum", !Call(method, argument).ok());
    Expect("the status needs none",
           Call(replica::kStatusMethod, "").ok() && Call(replica::kMemberListMethod, "").ok());
  }

  // By member.
  std::array<std::array<uint64_t, 2>, 3> answers_{};  // unhealthy and healthy
  std::array<uint64_t, 3> calls_{};
};

}  // namespace

void TryPages(const Setup& setup) { PagesTrial(setup).Run(); }

}  // namespace lockstep::components
