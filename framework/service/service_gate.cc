#include "framework/service/service_gate.h"

#include <functional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/access/web_policy.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/calls/routes.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/host_names.h"
#include "framework/gateway/gateway.h"
#include "framework/node/admin_service.h"
#include "framework/node/group_calls.h"
#include "framework/replica/apply_failure.h"
#include "framework/runtime/timeline.h"
#include "framework/telemetry/request_monitor.h"

namespace lockstep::service {
namespace {

using access::MethodPolicy;

bool IsProposal(std::string_view method) {
  return method == edge::kGroupPropose || method == edge::kGroupProposeOnce;
}

std::optional<uint64_t> SequenceOf(const edge::GrpcRequest& request) {
  uint64_t sequence = 0;
  const bool has_one =
      request.metadata.Find(edge::kIdempotencyKeyHeader) &&
      absl::SimpleAtoi(request.metadata.Find(edge::kSequenceHeader).value_or(""), &sequence);
  return has_one ? std::optional(sequence) : std::nullopt;
}

void NoteClient(Fiber& fiber, const access::Credentials& credentials) {
  if (!credentials.client_name.empty()) {
    runtime::NoteUser(fiber, {credentials.client_name.data(), credentials.client_name.size()});
  } else if (!credentials.token.empty()) {
    runtime::NoteUser(fiber, "token/" + access::TokenHint(credentials.token));
  }
}

class HostGuard final : public edge::HttpHandler {
 public:
  HostGuard(const access::Names& hosts, edge::HttpHandler& next) : hosts_(hosts), next_(next) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    return access::AllowsHost(hosts_, request) ? next_.Handle(fiber, request)
                                               : Refuse({421, access::kUnknownHost});
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return next_.Refuse(refusal);
  }

 private:
  const access::Names& hosts_;
  edge::HttpHandler& next_;
};

}  // namespace

ServiceGate::ServiceGate(const ModuleHost& host, Handlers handlers)
    : Gate(host.environment, handlers.limits(),
           host.is_first_group
               ? access::kAuditLogFile
               : absl::StrCat("audit-", host.group.client().group().value(), ".log")),
      group_(host.group),
      handlers_(handlers),
      quota_(host.group, host.environment, handlers) {}

MethodPolicy ServiceGate::PolicyOf(std::string_view method) const {
  using enum MethodPolicy::Need;
  using enum MethodPolicy::Trait;
  if (IsProposal(method)) return {kPermission, kSized | kAudited | kRawBytes};
  if (method == edge::kGroupQuery) return {kPermission, kSized | kRawBytes};
  const auto* rpc = handlers_.Find(Handlers::Kind::kMethod, method.substr(1));
  if (method == kRoutesMethod) return {kPermission, kSized};
  if (rpc != nullptr) return {kPermission, rpc->is_query ? unsigned{kSized} : kSized | kAudited};
  // No limit locks out monitors or the operator.
  if (method.starts_with("/grpc.health.") || method == replica::kStatusMethod ||
      method == replica::kMemberListMethod)
    return {kNobody, kUncounted};
  if (method.starts_with("/lockstep.Group/")) return {kNobody, kUncounted | kAudited};
  return {kNobody, method.starts_with("/grpc.") ? unsigned{kSized} : kSized | kAudited};
}

void ServiceGate::GuardOwn(edge::GrpcRegistry& methods) {
  for (const auto& [name, method] : methods.methods()) {
    const MethodPolicy policy = PolicyOf(name);
    if (policy.need == MethodPolicy::Need::kPermission) Guard(methods, name, policy);
  }
}

void ServiceGate::AddHealthChecks(HealthChecks& checks) {
  checks.AddConditions([this](Fiber&, std::vector<Condition>& found) { ExamineAuditLog(found); });
  checks.AddConditions([this](Fiber& fiber, auto& found) { quota_.Examine(fiber, found); });
}

void ServiceGate::GuardMethods(edge::GrpcRegistry& methods) {
  if (handlers_.is_plain()) {
    GuardOwn(methods);
  } else if (telemetry::RequestMonitor* const monitor = group_.client().local().monitor) {
    monitor->NameMethods(group_.client().group(), [handlers = handlers_](std::string_view message) {
      const std::string_view name = SplitRequest(message).method;
      return handlers.Find(Handlers::Kind::kMethod, name) != nullptr ? name : std::string_view();
    });
  }
  // A guard takes a method off the client threads.
  if (!has_audit_log() && !has_rate_limit() && handlers_.limits().request_bytes <= 0) return;
  for (const auto& [name, method] : methods.methods()) {
    const MethodPolicy policy = PolicyOf(name);
    if (policy.need == MethodPolicy::Need::kNobody) Guard(methods, name, policy);
  }
}

std::unique_ptr<edge::HttpHandler> ServiceGate::GuardHttp(edge::HttpHandler& next) {
  return std::make_unique<HostGuard>(handlers_.limits().hosts, next);
}

edge::GrpcStatus ServiceGate::PreviewJson(Fiber& fiber, const edge::GrpcRequest& request) {
  const MethodPolicy policy = PolicyOf({request.method.data(), request.method.size()});
  return Preview(fiber, request, policy);
}

Caller ServiceGate::CallerOf(const edge::GrpcRequest& request, std::string_view method,
                             bool is_query) const {
  const auto [token, name] = CredentialsOf(request);
  return {method, is_query, {token.data(), token.size()}, {name.data(), name.size()}};
}

std::string ServiceGate::UserOf(Fiber&, const access::Credentials& credentials,
                                const std::string& peer) {
  if (!credentials.client_name.empty()) return std::string(credentials.client_name);
  if (!credentials.token.empty()) return "token/" + access::TokenHint(credentials.token);
  return "host/" + std::string(edge::WithoutPort(peer));
}

edge::GrpcStatus ServiceGate::Authorize(const access::Call& call, MethodPolicy policy) {
  if (policy.need == MethodPolicy::Need::kNobody) return {};
  const bool was_previewed = call.response != nullptr && !policy.Has(MethodPolicy::kRawBytes) &&
                             gateway::IsJsonCall(call.request);
  if (!was_previewed) return edge::GrpcStatus::Of(AskService(call, policy));
  NoteClient(call.fiber, CredentialsOf(call.request));
  return {};
}

absl::Status ServiceGate::AskService(const access::Call& call, MethodPolicy policy) {
  Caller caller = CallerOf(call.request, call.method().substr(1),
                           /*is_query=*/!policy.Has(MethodPolicy::kAudited));
  if (handlers_.is_plain()) {
    caller.method = caller.is_query ? "Query" : "Propose";
  } else if (policy.Has(MethodPolicy::kRawBytes)) {
    caller.method = SplitRequest(call.message()).method;
    RETURN_IF_ERROR(handlers_.FindMethod(caller.method, caller.is_query).status());
  }
  // The caller is not known yet, so it does not get an exception's text.
  absl::Status decision;
  const auto ask = [&] {
    if (replica::ExceptionOf([&] { decision = handlers_.service().Authorize(caller); }))
      decision = absl::InternalError("the service's Authorize threw an exception");
  };
  RETURN_IF_ERROR(edge_handlers_.Run(
      call.fiber, {"Authorize for", caller.method, caller.token, caller.certificate_name}, ask));
  // The port authenticates every call. Before a body is parsed, a cheaper check is enough.
  const bool is_preview = call.response == nullptr && gateway::IsJsonCall(call.request);
  if (decision.ok() && is_preview && screen_) decision = screen_(call.fiber, call.request, caller);
  if (decision.ok()) NoteClient(call.fiber, CredentialsOf(call.request));
  // A typed command may wait, so the port checks the quota each time that it proposes it.
  if (!decision.ok() || caller.is_query || !handlers_.is_plain()) return decision;
  ASSIGN_OR_RETURN(const auto key, replica::KeyOfCall(call.request));
  return quota_.Check(call.fiber, call.message(), key,
                      replica::QuorumDeadline(call.fiber, call.request));
}

std::string ServiceGate::Summarize(std::string_view method, std::string_view message) {
  if (handlers_.is_plain() || !PolicyOf(method).Has(MethodPolicy::kRawBytes)) return "";
  const std::string_view name = SplitRequest(message).method;
  if (handlers_.Find(Handlers::Kind::kMethod, name) == nullptr) return "";
  std::string json = R"({"method":)";
  base::AppendJsonString(json, name);
  return json + "}";
}

edge::GrpcStatus ServiceGate::RefusalIn(const access::Call& call) const {
  if (!IsProposal(call.method())) return {};
  if (SequenceOf(call.request) == 0u) return {edge::GrpcCode::kAborted, "it only opened a session"};
  if (handlers_.is_plain()) return {};
  return edge::GrpcStatus::Of(internal::DecodeResult(*call.response).status());
}

}  // namespace lockstep::service
