#include "workloads/components/node/served_node.h"

#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "framework/diagnostics/health_module.h"
#include "framework/edge/http/http_client.h"
#include "framework/edge/tls/tls_issuer.h"
#include "framework/node/admin_service.h"
#include "framework/node/config/node_config.h"
#include "framework/telemetry/options.h"
#include "lockstep/module.h"
#include "workloads/components/http_port.h"

namespace lockstep::components {
namespace {

std::string FineOrThrow(const ModuleState& state) {
  if (state.throws) throw std::runtime_error("hush");  // lint: allow(throw) as a user's module may
  return "fine";
}

std::vector<std::string> AlarmsOf(const ModuleState& state) {
  FineOrThrow(state);
  return state.alarm.empty() ? std::vector<std::string>() : std::vector{state.alarm};
}

void AddModulePage(const ModuleState& state, edge::HttpRegistry& pages) {
  pages.AddGet(kModulePage, [&state](Fiber&, const edge::HttpRequest& request) {
    edge::HttpResponse response{200, {}, FineOrThrow(state).substr(0, 1), OneByOne({"i", "ne"})};
    if (request.target.ends_with("?finite")) response.is_complete = [] { return true; };
    return response;
  });
}

class TroubledModule final : public Module {
 public:
  TroubledModule(const ModuleHost&, ModuleState& state, bool has_all_hooks)
      : state_(state), has_all_hooks_(has_all_hooks) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddReadyCheck("module", [this](Fiber&) {
      return state_.is_ready ? absl::OkStatus() : absl::UnavailableError("not yet");
    });
    checks.AddConditions([this](Fiber&, std::vector<Condition>&) { FineOrThrow(state_); });
    if (has_all_hooks_) checks.AddAlarms([this](Fiber&) { return AlarmsOf(state_); });
  }
  void AddPages(edge::HttpRegistry& pages) override {
    if (has_all_hooks_) AddModulePage(state_, pages);
  }
  void AddMethods(edge::GrpcRegistry& methods) override {
    methods.AddUnary(kModuleMethod,
                     [this](Fiber&, const edge::GrpcRequest&, std::string* response) {
                       *response = FineOrThrow(state_);
                       return edge::GrpcStatus();
                     });
  }
  void GuardMethods(edge::GrpcRegistry& methods) override {
    for (const auto& [name, method] : methods.methods()) state_.methods.insert(name);
    if (state_.guards_changes)
      methods.AddGuard(replica::kChangeMembersMethod,
                       [](Fiber&, const edge::GrpcRequest&) { return edge::GrpcStatus(); });
  }
  void WriteMetrics(Fiber&, edge::MetricText& text) override {
    if (has_all_hooks_) text.Gauge("module_figure", "", 7, {{"text", "\"\\\n"}});
  }
  absl::StatusOr<int64_t> PrepareBackup(Fiber&, MonoTime) override {
    if (!state_.is_ready) return absl::UnavailableError("not yet");
    return has_all_hooks_ ? 77 : 0;
  }

 private:
  ModuleState& state_;
  const bool has_all_hooks_;
};

void AddCallbacks(const ModuleState& state, replica::NodeOptions& node) {
  node.alarms = [&state](auto&...) { return AlarmsOf(state); };
  node.add_pages = [&state](edge::HttpRegistry& pages, auto&...) { AddModulePage(state, pages); };
  node.add_metrics = [](auto&, auto&, auto&, auto&, edge::MetricText& text) {
    text.Gauge("module_figure", "", 7, {{"text", "\"\\\n"}});
  };
  node.backup.prepare = [](Fiber&, MonoTime) { return 77; };
}

std::optional<edge::HttpResponse> DemandToken(Fiber&, const edge::HttpRequest& request) {
  if (request.headers.Find("Token")) return std::nullopt;
  return edge::HttpResponse{401, {}, ""};
}

}  // namespace

void ServedNodeTrial::Start(size_t member, bool is_new_cluster) {
  replica::NodeSettings settings;
  settings.disk_reserve_bytes = kReserveBytes;
  settings.max_client_connections = kConnectionsMax;
  settings.scrub_rate = Pick<int64_t>({0, 1, int64_t{1} << 62});
  settings.heartbeat_interval_ms = Between(50, 100);
  replica::NodeOptions node = replica::ParseNodeConfig(settings).value().node;
  node.is_new_cluster = is_new_cluster;
  node.zone = Text("z", member);
  node.measures_calls = OneIn(2);
  node.metrics_listen = {fleet_.host(member).name() + ":2381"};
  node.process = [] { return replica::ProcessFigures{1500, 2, 3, 4, 5, 6}; };
  node.telemetry = std::make_shared<telemetry::Options>(telemetry::Options{
      .log_level = [&level = state_.log_level](std::optional<runtime::TraceLevel> wanted) {
        return level = wanted.value_or(level);
      }});
  if (tls_) {
    node.peer_tls =
        node.metrics_tls = {{}, [credentials = *tls_](auto&...) { return credentials; }};
    if (member == 0) node.peer_dial_tls = node.peer_tls;
    node.metrics_listen_tls = {fleet_.host(member).name() + ":2382"};
  }
  ModuleSpec spec{.start = [&state = state_, all = !uses_callbacks_](
                               const ModuleHost& host) { host.Start<TroubledModule>(state, all); },
                  .service = "text",
                  .is_http_only = is_http_only_,
                  .authorize_admin = DemandToken};
  if (has_second_group_) spec.groups[GroupId(2)] = MakeTextMachine;
  AddModule(node, spec);
  if (uses_callbacks_) AddCallbacks(state_, node);
  diagnostics::AddHealthModel(node, {{{"colour", "red"}}});
  fleet_.Start(member, node, client_threads_);
}

void ServedNodeTrial::StartAll(bool is_new_cluster) {
  UseProductionLimits();
  if (OneIn(6)) {
    const edge::TlsSubject subject{
        "n", {"n1", "n2", "n3"}, WallTime(), WallTime() + Seconds(4'000'000'000)};
    tls_ = edge::TlsIssuer::Create({"ca", {}, subject.valid_from, subject.valid_until + Seconds(1)})
               .Issue(subject);
  }
  for (size_t member = 0; member < fleet_.size(); ++member) Start(member, is_new_cluster);
  fleet_.AwaitLeader(fiber_);
  Sleep(Seconds(3));
}

void ServedNodeTrial::DrawTroubles() {
  for (size_t member = 0; member < fleet_.size(); ++member)
    fleet_.host(member).disk().set_capacity(uint64_t{1} << 32);
  fleet_.AwaitLeader(fiber_);
  member_ = Below(fleet_.size());
  state_.alarm = OneIn(4) ? PickText({"CORRUPT", "OWN"}) : "";
  state_.is_ready = !OneIn(5);
  state_.throws = OneIn(7);
  is_disk_short_ = OneIn(6);
  sim::SimDiskCore& disk = fleet_.host(member_).disk();
  if (is_disk_short_) disk.set_capacity(disk.used_bytes() + kReserveBytes / 2);
}

edge::HttpResponse ServedNodeTrial::SendHttp(const edge::HttpRequest& request, int port) {
  return Ok("an HTTP request to a node",
            edge::HttpClient(environment_.network, Text(Name(), ":", port))
                .Send(fiber_, request, now() + Seconds(20)));
}

edge::GrpcResult ServedNodeTrial::Call(const std::string& method, const std::string& request,
                                       const edge::Metadata& metadata) {
  Given(Text(method, " ", request));
  if (!is_http_only_)
    return edge::GrpcChannel(environment_.scheduler, environment_.network, Name() + ":2379")
        .Call(fiber_, method, request, {now() + Seconds(5), &metadata});
  edge::HttpRequest post{"POST", method, {}, request};
  const edge::HttpResponse refusal = SendHttp(post);
  if (!refusal.headers.Find("grpc-status"))
    return {edge::GrpcCode::kUnimplemented, "", edge::GrpcOutcome::kAnswered, ""};
  Equal("an admin call without the token",
        Text(refusal.status, " ", *refusal.headers.Find("grpc-status")), "401 16");
  post.headers.Add("Token", "1");
  const edge::HttpResponse response = SendHttp(post);
  return {edge::ParseGrpcCode(std::string(response.headers.Find("grpc-status").value_or(""))),
          response.body, edge::GrpcOutcome::kAnswered, response.body};
}

}  // namespace lockstep::components
