#include "lockstep/service.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/access/web_policy.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/host_names.h"
#include "framework/edge/tls/digest.h"
#include "framework/gateway/answers.h"
#include "framework/gateway/gateway.h"
#include "framework/gateway/server_events.h"
#include "framework/members/history_keeper.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/node_options.h"
#include "framework/service/admin_methods.h"
#include "framework/service/method_guard.h"
#include "framework/service/proto_schema.h"
#include "framework/service/record_upkeep.h"
#include "framework/service/service_monitor.h"
#include "framework/service/slots/slot_manager.h"
#include "framework/service/typed_machine.h"
#include "framework/service/typed_port.h"
#include "framework/service/upgrade/upgrade_coordinator.h"
#include "lockstep/module.h"

namespace lockstep {
namespace {

void CheckName(std::string_view name) {
  CHECK(!name.empty() && edge::IsPrintableAscii(name) && name.find(' ') == name.npos)
      << "the name " << service::Quoted(name) << " must be printable ASCII without spaces";
}

// The gates of a node's ports, by their methods.
// lint: allow(pointer_order) never iterated
using Gates = std::map<const edge::GrpcRegistry*, service::ServiceGate*>;

// A path is that of the gRPC method.
gateway::Api JsonApiOf(service::Handlers handlers, service::ServiceGate* gate) {
  const auto method_at =
      [rpcs = service::RpcsOf(handlers)](std::string_view path) -> std::optional<std::string_view> {
    if (path.starts_with('/') && std::ranges::count(rpcs, path.substr(1)) > 0) return path;
    return std::nullopt;
  };
  const auto authorize = std::bind_front(&service::ServiceGate::PreviewJson, gate);
  return {{.descriptors = "", .uses_linked_types = true},
          method_at,
          authorize,
          /*authorizes_streams=*/true,
          /*has_typed_streams=*/true};
}

// A browser sends no Origin with a GET to its page's own host, and by DNS rebinding that can be any
// name in the public DNS. An address cannot be rebound, and neither can a name without a dot.
bool MayBeRebound(const ClientLimits& limits, const edge::HttpRequest& request) {
  const std::string host(request.headers.Find("Host").value_or(""));
  const std::string_view name = edge::WithoutPort(host);
  if (request.is_encrypted || name.find('.') == name.npos ||
      name.find_first_not_of("0123456789.") == name.npos ||
      std::ranges::count(limits.hosts, name) > 0)
    return false;
  return std::ranges::none_of(limits.origins, [&](const std::string& origin) {
    return origin == "*" || absl::EndsWithIgnoreCase(origin, "://" + host);
  });
}

// A service may have no authentication, so it refuses pages that --cors does not name.
class GatewayForPrograms final : public edge::HttpHandler {
 public:
  GatewayForPrograms(service::Handlers handlers, service::ServiceGate* gate,
                     edge::GrpcServer& server, edge::HttpHandler& pages)
      : limits_(handlers.limits()), gateway_(JsonApiOf(handlers, gate), server, pages) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (!access::IsFromPage(request)) {
      if (!gateway::WantsEvents(request) || !MayBeRebound(limits_, request))
        return Route(fiber, request);
      return edge::PlainText(403,
                             "a web page of this Host cannot read events: name its origin in "
                             "--cors or the host in --host-whitelist, or use TLS\n");
    }
    if (access::AllowedOrigin(limits_.origins, request).empty()) {
      return edge::PlainText(403,
                             "web pages cannot call this service directly: use a proxy that checks "
                             "and removes the Origin header, or name the origin in --cors\n");
    }
    edge::HttpResponse response;
    if (request.method != "OPTIONS") response = Route(fiber, request);
    constexpr access::Preflight kPreflight{
        "GET, POST",
        "Authorization, Content-Type, Idempotency-Key, Last-Event-ID, traceparent, tracestate"};
    access::AddCorsHeaders(limits_.origins, kPreflight, request, response);
    return response;
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return gateway_.Refuse(refusal);
  }

 private:
  edge::HttpResponse Route(Fiber& fiber, const edge::HttpRequest& request) {
    edge::HttpResponse response = gateway_.Handle(fiber, request);
    // The pages refuse every POST, whatever its path.
    const bool names_rpc =
        request.method == "POST" && request.target.find('.') < request.target.find('/', 1);
    if (response.status != 405 || !names_rpc) return response;
    return gateway::ErrorAnswer(
        {edge::GrpcCode::kUnimplemented, "this member's program has no handler for that method"});
  }

  const ClientLimits& limits_;
  gateway::Gateway gateway_;
};

class TypedServiceModule final : public Module {
 public:
  struct Setup final {
    service::Handlers handlers;
    std::shared_ptr<Gates> gates;
    bool begins_history = false;
    service::SlotManager::Facts node;
  };

  TypedServiceModule(const ModuleHost& host, Setup setup)
      : setup_(std::move(setup)),
        is_first_group_(host.is_first_group),
        gate_(host.Start<service::ServiceGate>(setup_.handlers)),
        groups_(host, setup_.handlers, gate_.quota()) {
    if (groups_.slots() > 0) slots_.emplace(groups_, relay_, setup_.node);
    if (is_first_group_) upgrades_.InterceptAgreeOn();
  }

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddConditions([this](Fiber& fiber, std::vector<Condition>& found) {
      monitor_.Examine(fiber, found);
      relay_.Examine(fiber.now(), found);
      guard_.Examine(found);
      upgrades_.Examine(fiber.now(), found);
      if (slots_) slots_->controller().ExamineNode(fiber.now(), found);
    });
  }

  void AddMethods(edge::GrpcRegistry& methods) override {
    (*setup_.gates)[&methods] = &gate_;
    service::AddTypedMethods(gate_, groups_, guard_, methods);
    service::AddAdminMethods(groups_, methods);
    if (slots_) slots_->AddMethods(methods);
    if (is_first_group_) upgrades_.AddMethods(methods);
  }

  void Spawn(fiber::Scope& work) override {
    relay_.Spawn(work);
    guard_.Spawn(work);
    if (groups_.handlers().IgnoresAnyType()) {
      work.Spawn("service.ignored", [this](Fiber& own) {
        guard_.AwaitReconciled(own);
        service::DeleteIgnoredRecords(own, groups_);
      });
    }
    work.Spawn("service.records",
               [this](Fiber& own) { service::RecordDeclaredTypes(own, groups_); });
    if (is_first_group_) upgrades_.Spawn(work);
    if (!setup_.begins_history) return;
    work.Spawn("service.history",
               [this](Fiber& own) { replica::BeginRestoredHistory(own, groups_.main().client()); });
  }

  void WriteMetrics(Fiber& fiber, edge::MetricText& text) override {
    monitor_.WriteMetrics(fiber, text);
  }

  absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, MonoTime deadline) override {
    return slots_ ? slots_->PrepareBackup(fiber, deadline) : 0;
  }

  replica::GroupManager* group_manager() override {
    return slots_ ? &slots_->controller() : nullptr;
  }

 private:
  const Setup setup_;
  const bool is_first_group_;
  service::ServiceGate& gate_;
  service::ServiceGroups groups_;
  service::Relay relay_{groups_};
  service::MethodGuard guard_{groups_};
  service::ServiceMonitor monitor_{groups_};
  service::UpgradeCoordinator upgrades_{groups_};
  std::optional<service::SlotManager> slots_;
};

}  // namespace

std::string HashToken(std::string_view token) {
  return absl::BytesToHexString(edge::Sha256(token));
}

Service::Service(std::string name, uint32_t version) : name_(std::move(name)), version_(version) {
  for (const Kind kind : {Kind::kMethod, Kind::kTimer, Kind::kOutbox, Kind::kTable, Kind::kInbox,
                          Kind::kHook, Kind::kGauge, Kind::kIndex, Kind::kBackfill, Kind::kSlotKey})
    handlers_.emplace(kind, HandlerMap());
  CheckName(name_);
  CHECK(version >= 1 && version != machine::kUnknownMachineVersion) << "versions count from 1";
}

Service::Service(std::string name, MakeMachine make_machine) : Service(std::move(name)) {
  CHECK(make_machine != nullptr);
  make_machine_ = std::move(make_machine);
}

absl::Status Service::Malformed(const char* what) {
  return absl::InvalidArgumentError(
      absl::StrCat("the ", what, " is malformed or does not have the handler's type"));
}

void Service::Register(Kind kind, std::string_view name, Since since, Handler handler) {
  if (kind != Kind::kTable && kind != Kind::kBackfill && kind != Kind::kSlotKey) CheckName(name);
  CHECK(kind != Kind::kGauge || service::IsMetricName(name))
      << "the gauge " << service::Quoted(name) << " needs another name; see lockstep/metrics.h";
  CHECK(kind != Kind::kIndex ||
        handlers_.at(kind).contains(name) != static_cast<bool>(handler.derive))
      << "the index " << name
      << (handler.derive ? " is declared twice; a changed index needs a new name"
                         : " must be declared before it is dropped");
  CHECK(kind != Kind::kBackfill || !handler.derive || handler.table != name)
      << "the conversion of " << name << " needs a new table with another name";
  CHECK(make_machine_ == nullptr) << "a service with a plain state machine takes no handlers";
  CHECK(since.version >= 1 && since.version <= version_)
      << name << " is declared since version " << since.version << ", but the service has version "
      << version_ << "; pass the new version to the constructor of Service";
  if (kind == Kind::kMethod && service::IsRpc(name)) {
    CHECK_OK(service::CheckRpc(std::string(name), handler));
  }
  handler.kind = kind;
  handler.name = name;
  auto& versions = handlers_.at(kind)[std::string(name)];
  CHECK(versions.empty() || versions.begin()->second.is_query == handler.is_query)
      << name << " is declared both as a command and as a query";
  CHECK(versions.emplace(since.version, std::move(handler)).second)
      << name << (kind == Kind::kTable ? " is declared twice" : " has two handlers")
      << " for version " << since.version;
}

void Service::Declare(Slots slots) {
  CHECK(make_machine_ == nullptr) << "a service with a plain state machine has no slots";
  CHECK(slots.count >= 1 && slots.count <= service::kSlotsMax) << "a service has 1 to 256 slots";
  CHECK(slots.replicas >= 1) << "a slot needs a replica";
  slots_ = slots;
}

void Service::Configure(replica::NodeOptions& options) const {
  // No older program has this class, so idempotency keys work while a member is down.
  options.assumed_protocol_version = wire::kKeyedCommandsVersion;
  // Released programs wrap this callback, and call it without a check.
  options.add_services = [](auto&...) {};
  const service::Handlers handlers(*this);
  if (make_machine_) {
    options.replay.compares_builds = true;
    const auto start = [=](const ModuleHost& host) { host.Start<service::ServiceGate>(handlers); };
    return AddModule(options, {start, make_machine_});
  }
  // Messages that are queued before the history has begun have keys that other clusters use too.
  const bool begins_history = !handlers.all(Kind::kOutbox).empty() &&
                              options.protocol_version_max >= replica::kHistoriesVersion;
  const auto gates = std::make_shared<Gates>();
  const TypedServiceModule::Setup setup{
      handlers, gates, begins_history, {options.zone, options.disk_reserve_bytes}};
  // An eighth of --memory-limit.
  const size_t scan_bytes_max = options.client_port.budget.large_bytes_max();
  AddModule(options,
            {.start = [setup](const ModuleHost& host) { host.Start<TypedServiceModule>(setup); },
             .make_machine = [=] { return service::MakeTypedMachine(handlers, 0, scan_bytes_max); },
             .manages_groups = slots_.count > 0});
  if (slots_.count > 0) service::SlotManager::Configure(options, handlers, scan_bytes_max);
  // A callback, because released programs wrap or clear it to guard the JSON calls.
  options.make_http_beside = [handlers, gates](edge::GrpcServer& server, edge::HttpHandler& pages) {
    return std::make_unique<GatewayForPrograms>(handlers, gates->at(&server.registry()), server,
                                                pages);
  };
}

}  // namespace lockstep
