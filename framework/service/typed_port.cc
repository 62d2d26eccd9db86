#include "framework/service/typed_port.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/edge/group_protocol.h"
#include "framework/gateway/gateway.h"
#include "framework/node/group_calls.h"
#include "framework/service/event_waits.h"
#include "framework/service/proto_schema.h"
#include "framework/service/reflection.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"
#include "framework/service/value_check.h"

namespace lockstep::service {
namespace {

using Result = absl::StatusOr<std::string>;

// A wait ends this long before the caller's deadline, so that the answer arrives in time.
constexpr Duration kAnswerMargin = Milliseconds(500);
constexpr limits::Tunable<size_t> kSmallAnswerBytes{"service.small_answer_bytes", size_t{64} << 10,
                                                    0, 64};

std::string_view MessageOf(const edge::GrpcRequest& request) {
  return {request.message.data(), request.message.size()};
}

bool HasKey(const edge::GrpcRequest& request) {
  return request.metadata.Find(edge::kIdempotencyKeyHeader).has_value();
}

absl::Status CheckRequest(const Handlers::Handler& handler, std::string_view message) {
  const auto flaw =
      ValueFlaw(*handler.type.key, message, {{.spare_levels = gateway::kRequestSpareLevels}});
  return flaw ? absl::InvalidArgumentError("the request is malformed: " + flaw->ToString())
              : absl::OkStatus();
}

class TypedPort final {
 public:
  TypedPort(Handlers handlers, ServiceGate& gate, bool is_new_cluster, replica::GroupClient& client,
            runtime::Environment& environment)
      : handlers_(handlers),
        gate_(gate),
        client_(client),
        clock_(environment.clock),
        may_agree_(is_new_cluster),
        waits_(environment.scheduler, client) {}

  // A call of lockstep.Group. Returns the state machine's result.
  Result ServeBytes(Fiber& fiber, const edge::GrpcRequest& request, bool is_query) {
    const std::string_view bytes = MessageOf(request);
    const auto [method, message] = SplitRequest(bytes);
    ASSIGN_OR_RETURN(const auto* handler, handlers_.FindMethod(method, is_query));
    if (!is_query && IsRpc(method)) RETURN_IF_ERROR(CheckRequest(*handler, message));
    return is_query ? Read(fiber, request, bytes) : Write(fiber, request, bytes);
  }

  // Returns the handler's response or error.
  Result ServeRpc(Fiber& fiber, const edge::GrpcRequest& request, const std::string& method) {
    const Handlers::Handler& handler = *handlers_.Find(Handlers::Kind::kMethod, method);
    const bool is_json = gateway::IsJsonCall(request);
    if (is_json || !handler.is_query) RETURN_IF_ERROR(CheckRequest(handler, MessageOf(request)));
    // A retry may have its fields or map entries in another order, and is still the same request.
    const std::string bytes = internal::EncodeRequest(
        method,
        HasKey(request) ? Normalized(handler.input_type, MessageOf(request)) : MessageOf(request));
    ASSIGN_OR_RETURN(const std::string result,
                     handler.is_query ? Read(fiber, request, bytes) : Write(fiber, request, bytes));
    ASSIGN_OR_RETURN(const std::string_view response, internal::DecodeResult(result));
    return std::string(response);
  }

 private:
  Result ReadHere(Fiber& fiber, const edge::GrpcRequest& request, std::string_view bytes) {
    return client_.Query(fiber, std::string(bytes), replica::Consistency::kSerializable,
                         replica::QuorumDeadline(fiber, request));
  }

  // A new group gets its version, and so its migrations, with its first proposal.
  absl::Status SetFirstVersion(Fiber& fiber, const edge::GrpcRequest& request) {
    const MonoTime deadline = replica::QuorumDeadline(fiber, request);
    ASSIGN_OR_RETURN(const replica::ReplicaStatus status, client_.Status(fiber, deadline));
    if (handlers_.version() == 1 || status.machine_version > 1) return absl::OkStatus();
    return client_.ChangeMembers(fiber, {}, deadline).status();
  }

  Result Read(Fiber& fiber, const edge::GrpcRequest& request, std::string_view bytes) {
    RETURN_IF_ERROR(replica::CatchUpForCall(fiber, request, client_));
    if (!is_version_set_) is_version_set_ = SetFirstVersion(fiber, request).ok();
    const auto read = [&] { return ReadHere(fiber, request, bytes); };
    size_t size = 0;
    {
      Result result = WaitOut(fiber, request, read(), read);
      if (!result.ok() || result->size() <= kSmallAnswerBytes()) return result;
      size = result->size();
    }
    // Reserving before the first read would let a few waiting calls hold all the room.
    if (request.room.Reserve(fiber, size)) return read();
    return absl::ResourceExhaustedError(request.room.Busy().message);
  }

  Result Write(Fiber& fiber, const edge::GrpcRequest& request, std::string_view bytes) {
    // A new cluster agrees by itself, but its first commands could come earlier and go unchecked.
    if (may_agree_ &&
        client_.EnsureAgreed(fiber, kCheckedValuesVersion, replica::QuorumDeadline(fiber, request))
            .ok())
      may_agree_ = false;
    const auto propose = [&]() -> Result {
      RETURN_IF_ERROR(gate_.CheckQuota(fiber, request, bytes));
      return replica::ProposeForCall(fiber, request, client_, bytes, kWaitingPrefix);
    };
    Result result = WaitOut(fiber, request, propose(), [&] {
      const std::string dry_run = internal::EncodeRequest(kDryRunQuery, Pack(clock_.Wall().ns));
      Result tried = ReadHere(fiber, request, dry_run + std::string(bytes));
      return !tried.ok() || IsWaitingResult(*tried) ? tried : propose();
    });
    const bool has_timed_out =
        result.ok() ? IsWaitingResult(*result) : absl::IsAlreadyExists(result.status());
    // The last run's result is stored, so a copy of the call on another node cannot succeed later.
    return has_timed_out ? replica::ProposeForCall(fiber, request, client_, bytes) : result;
  }

  // Retries after each event until the handler no longer waits or its time is up.
  Result WaitOut(Fiber& fiber, const edge::GrpcRequest& request, Result result,
                 absl::FunctionRef<Result()> retry) {
    const MonoTime start = fiber.now();
    const MonoTime last =
        request.deadline - std::min(kAnswerMargin, (request.deadline - start) / 4);
    while (const std::optional<Wait> wait = result.ok() ? WaitOf(*result) : std::nullopt) {
      ASSIGN_OR_RETURN(const bool has_retried,
                       waits_.Await(fiber, *wait, std::min(last, start + wait->timeout),
                                    [&] { result = retry(); }));
      if (!has_retried) break;
    }
    return result;
  }

  const Handlers handlers_;
  ServiceGate& gate_;
  replica::GroupClient& client_;
  runtime::Clock& clock_;
  bool may_agree_;
  bool is_version_set_ = false;
  EventWaits waits_;
};

}  // namespace

void AddTypedMethods(Handlers handlers, ServiceGate& gate, bool is_new_cluster,
                     edge::GrpcRegistry& registry, replica::GroupClient& client,
                     runtime::Environment& environment) {
  const auto port =
      std::make_shared<TypedPort>(handlers, gate, is_new_cluster, client, environment);
  for (const char* method : {edge::kGroupPropose, edge::kGroupProposeOnce, edge::kGroupQuery}) {
    const auto serve = [port](Fiber& fiber, const edge::GrpcRequest& request, std::string* response,
                              const edge::UnaryHandler&) {
      const bool is_query = request.method == edge::kGroupQuery;
      return replica::Respond(port->ServeBytes(fiber, request, is_query), response);
    };
    registry.Intercept(method, serve, nullptr);
  }
  const std::vector<std::string> rpcs = RpcsOf(handlers);
  for (const std::string& rpc : rpcs) {
    registry.AddUnary("/" + rpc, [port, rpc](Fiber& fiber, const edge::GrpcRequest& request,
                                             std::string* response) {
      return replica::Respond(port->ServeRpc(fiber, request, rpc), response);
    });
  }
  gate.GuardOwn(registry);
  if (!rpcs.empty()) AddReflection(registry, rpcs);
}

}  // namespace lockstep::service
