#include "framework/service/service_gate.h"

#include <functional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/access/web_policy.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/host_names.h"
#include "framework/gateway/gateway.h"
#include "framework/node/admin_service.h"
#include "framework/node/group_calls.h"
#include "framework/node/timeouts.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/keyed_results.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"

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

// `read` runs on the group's shard, and owns what it uses.
absl::StatusOr<int64_t> ReadNumber(
    Fiber& fiber, const Group& group,
    std::function<absl::StatusOr<int64_t>(Fiber&, const machine::StoreView&)> read) {
  const auto reader = [read](Fiber& own, const machine::StoreView& view,
                             const replica::GivePiece& give) {
    const absl::StatusOr<int64_t> found = read(own, view);
    return found.ok() ? give(own, Pack(*found)) : found.status();
  };
  int64_t number = 0;
  RETURN_IF_ERROR(group.client().ReadState(
      fiber, reader, [&](Fiber&, const std::string& piece) { Unpack(piece, number); }));
  return number;
}

absl::StatusOr<int64_t> CountServiceRows(Fiber& fiber, const machine::StoreView& view) {
  using enum machine::Column;
  int64_t sum = 0;
  for (const machine::Column column : {kPrimary, kHistory, kIndex}) {
    ASSIGN_OR_RETURN(const int64_t bytes, access::CountRowBytes(fiber, view, column, ""));
    sum += bytes;
  }
  return sum;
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
      clock_(host.environment.clock),
      handlers_(handlers),
      quota_(host.environment.scheduler, handlers.limits().quota_bytes,
             [this](Fiber& fiber, const std::string&) { return CountBytes(fiber); }) {}

MethodPolicy ServiceGate::PolicyOf(std::string_view method) const {
  using enum MethodPolicy::Need;
  using enum MethodPolicy::Trait;
  if (IsProposal(method)) return {kPermission, kSized | kAudited | kRawBytes};
  if (method == edge::kGroupQuery) return {kPermission, kSized | kRawBytes};
  const auto* rpc = handlers_.Find(Handlers::Kind::kMethod, method.substr(1));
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
  checks.AddFinding("quota", [this](Fiber& fiber) { return quota_.Finding(fiber); });
}

void ServiceGate::GuardMethods(edge::GrpcRegistry& methods) {
  if (handlers_.is_plain()) GuardOwn(methods);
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
  return Preview(fiber, request, PolicyOf({request.method.data(), request.method.size()}));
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
  return was_previewed ? edge::GrpcStatus() : edge::GrpcStatus::Of(AskService(call, policy));
}

absl::Status ServiceGate::AskService(const access::Call& call, MethodPolicy policy) {
  const auto [token, name] = CredentialsOf(call.request);
  Caller caller{call.method().substr(1),
                /*is_query=*/!policy.Has(MethodPolicy::kAudited),
                {token.data(), token.size()},
                {name.data(), name.size()}};
  if (handlers_.is_plain()) {
    caller.method = caller.is_query ? "Query" : "Propose";
  } else if (policy.Has(MethodPolicy::kRawBytes)) {
    caller.method = SplitRequest(call.message()).method;
    RETURN_IF_ERROR(handlers_.FindMethod(caller.method, caller.is_query).status());
  }
  // The caller is not known yet, so it does not get an exception's text.
  absl::Status decision;
  if (replica::ExceptionOf([&] { decision = handlers_.service().Authorize(caller); }))
    return absl::InternalError("the service's Authorize threw an exception");
  // A typed command may wait, so the port checks the quota each time that it proposes it.
  if (!decision.ok() || caller.is_query || !handlers_.is_plain()) return decision;
  return CheckQuota(call.fiber, call.request, call.message());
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

absl::Status ServiceGate::CheckQuota(Fiber& fiber, const edge::GrpcRequest& request,
                                     std::string_view command) {
  if (!quota_.is_on()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const bool fits, quota_.Admit(fiber, "", command.size(),
                                                 [&] { return Examine(fiber, request, command); }));
  if (fits) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the service has reached its quota of ", quota_.bytes_max(),
      " bytes, and this command adds data: delete some, or raise --quota-backend-bytes"));
}

absl::StatusOr<access::Growth> ServiceGate::Examine(Fiber& fiber, const edge::GrpcRequest& request,
                                                    std::string_view command) {
  bool is_exempt = false;
  if (replica::ExceptionOf([&] { is_exempt = handlers_.service().IsExemptFromQuota(command); }))
    return absl::InternalError("the service's IsExemptFromQuota threw an exception");
  if (is_exempt) return access::Growth::kNone;
  const MonoTime deadline = replica::QuorumDeadline(fiber, request);
  RETURN_IF_ERROR(group_.CatchUp(fiber, deadline));
  // A retry must get the result of the attempt that filled the quota.
  if (const auto given = request.metadata.Find(edge::kIdempotencyKeyHeader)) {
    const auto find = [key = std::string(*given), sequence = SequenceOf(request)](
                          Fiber& own, const machine::StoreView& view) -> absl::StatusOr<int64_t> {
      return replica::IsKeyedKnown(own, view, {key, sequence});
    };
    ASSIGN_OR_RETURN(const int64_t is_known, ReadNumber(fiber, group_, find));
    if (is_known != 0) return access::Growth::kNone;
  }
  if (handlers_.is_plain()) return access::Growth::kData;
  const std::string query = internal::EncodeRequest(kGrowthQuery, Pack(clock_.Wall().ns));
  ASSIGN_OR_RETURN(const std::string growth,
                   group_.QueryLocally(fiber, query + std::string(command), deadline));
  return static_cast<access::Growth>(growth.at(0));
}

absl::StatusOr<int64_t> ServiceGate::CountBytes(Fiber& fiber) {
  return quota_.CountStore(group_.StoreBytes(fiber, fiber.now() + replica::kLocalTimeout),
                           [&] { return ReadNumber(fiber, group_, CountServiceRows); });
}

}  // namespace lockstep::service
