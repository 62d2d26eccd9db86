#include "lockstep/service.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/access/web_policy.h"
#include "framework/edge/group_protocol.h"
#include "framework/gateway/gateway.h"
#include "framework/members/history_keeper.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/node_options.h"
#include "framework/node/timeouts.h"
#include "framework/service/proto_schema.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "framework/service/typed_port.h"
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
  return {{.descriptors = "", .uses_linked_types = true}, method_at, authorize};
}

// A service may have no authentication, so it refuses pages that --cors does not name.
class GatewayForPrograms final : public edge::HttpHandler {
 public:
  GatewayForPrograms(service::Handlers handlers, service::ServiceGate* gate,
                     edge::GrpcServer& server, edge::HttpHandler& pages)
      : origins_(handlers.limits().origins), gateway_(JsonApiOf(handlers, gate), server, pages) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (!access::IsFromPage(request)) return gateway_.Handle(fiber, request);
    if (access::AllowedOrigin(origins_, request).empty()) {
      return edge::PlainText(403,
                             "web pages cannot call this service directly: use a proxy that checks "
                             "and removes the Origin header, or name the origin in --cors\n");
    }
    edge::HttpResponse response;
    if (request.method != "OPTIONS") response = gateway_.Handle(fiber, request);
    constexpr access::Preflight kPreflight{
        "GET, POST", "Authorization, Content-Type, Idempotency-Key, traceparent, tracestate"};
    access::AddCorsHeaders(origins_, kPreflight, request, response);
    return response;
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return gateway_.Refuse(refusal);
  }

 private:
  const access::Names& origins_;
  gateway::Gateway gateway_;
};

class TypedServiceModule final : public Module {
 public:
  TypedServiceModule(const ModuleHost& host, service::Handlers handlers,
                     std::shared_ptr<Gates> gates, bool is_new_cluster, bool begins_history)
      : group_(host.group),
        environment_(host.environment),
        handlers_(handlers),
        gate_(host.Start<service::ServiceGate>(handlers)),
        gates_(std::move(gates)),
        is_new_cluster_(is_new_cluster),
        begins_history_(begins_history) {}

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddFinding("type_mismatch", [this](Fiber& fiber) {
      const std::string query = internal::EncodeRequest(service::kMismatchQuery, "");
      return group_.QueryLocally(fiber, query, fiber.now() + replica::kLocalTimeout).value_or("");
    });
  }
  void AddMethods(edge::GrpcRegistry& methods) override {
    (*gates_)[&methods] = &gate_;
    service::AddTypedMethods(handlers_, gate_, is_new_cluster_, methods, group_.client(),
                             environment_);
  }
  void Spawn(fiber::Scope& work) override {
    if (!begins_history_ || is_new_cluster_) return;
    work.Spawn("service.history",
               [this](Fiber& own) { replica::BeginRestoredHistory(own, group_.client()); });
  }

 private:
  const Group group_;
  runtime::Environment& environment_;
  const service::Handlers handlers_;
  service::ServiceGate& gate_;
  const std::shared_ptr<Gates> gates_;
  const bool is_new_cluster_;
  const bool begins_history_;
};

}  // namespace

Service::Service(std::string name, uint32_t version)
    : name_(std::move(name)),
      version_(version),
      handlers_{{Kind::kMethod, {}}, {Kind::kTimer, {}}, {Kind::kOutbox, {}}, {Kind::kTable, {}}} {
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
  if (kind != Kind::kTable) CheckName(name);
  CHECK(make_machine_ == nullptr) << "a service with a plain state machine takes no handlers";
  CHECK(since.version >= 1 && since.version <= version_)
      << name << " is declared since version " << since.version << ", but the service has version "
      << version_ << "; pass the new version to the constructor of Service";
  if (kind == Kind::kMethod && service::IsRpc(name)) {
    CHECK_OK(service::CheckRpc(std::string(name), handler));
  }
  auto& versions = handlers_.at(kind)[std::string(name)];
  CHECK(versions.empty() || versions.begin()->second.is_query == handler.is_query)
      << name << " is declared both as a command and as a query";
  CHECK(versions.emplace(since.version, std::move(handler)).second)
      << name << (kind == Kind::kTable ? " is declared twice" : " has two handlers")
      << " for version " << since.version;
}

void Service::Configure(replica::NodeOptions& options) const {
  // A new cluster must serve its clients before its last member has started.
  options.assumed_protocol_version = wire::kKeyedCommandsVersion;
  // Released programs wrap this callback, and call it without a check.
  options.add_services = [](auto&...) {};
  const service::Handlers handlers(*this);
  if (make_machine_) {
    const auto start = [=](const ModuleHost& host) { host.Start<service::ServiceGate>(handlers); };
    return AddModule(options, {start, make_machine_});
  }
  // Messages that are queued before the history has begun have keys that other clusters use too.
  const bool begins_history = !handlers.all(Kind::kOutbox).empty() &&
                              options.protocol_version_max >= replica::kHistoriesVersion;
  if (begins_history && options.is_new_cluster)
    options.assumed_protocol_version = replica::kHistoriesVersion;
  const auto gates = std::make_shared<Gates>();
  const auto start = [=, is_new = options.is_new_cluster](const ModuleHost& host) {
    host.Start<TypedServiceModule>(handlers, gates, is_new, begins_history);
  };
  AddModule(options, {start, std::bind_front(service::MakeTypedMachine, handlers)});
  // A callback, because released programs wrap or clear it to guard the JSON calls.
  options.make_http_beside = [handlers, gates](edge::GrpcServer& server, edge::HttpHandler& pages) {
    return std::make_unique<GatewayForPrograms>(handlers, gates->at(&server.registry()), server,
                                                pages);
  };
}

}  // namespace lockstep
