#include "framework/service/typed_port.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "framework/base/postponed.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/calls/routes.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/grpc/quiet_stream.h"
#include "framework/edge/grpc/result_forecast.h"
#include "framework/gateway/gateway.h"
#include "framework/runtime/timeline.h"
#include "framework/service/authenticator.h"
#include "framework/service/event_waits.h"
#include "framework/service/proto_schema.h"
#include "framework/service/reflection.h"
#include "framework/service/restore_marks.h"
#include "framework/service/service_format.h"
#include "framework/service/value_check.h"

namespace lockstep::service {
namespace {

using Result = absl::StatusOr<std::string>;

// A wait ends this long before the caller's deadline, so that the answer arrives in time.
constexpr Duration kAnswerMargin = Milliseconds(500);
// A waiting command pauses 1 ms longer after each postponement, up to this.
constexpr Duration kPostponementPauseMax = Milliseconds(100);
constexpr limits::Tunable<size_t> kSmallAnswerBytes{"service.small_answer_bytes", size_t{64} << 10,
                                                    0, 64};
// An idle stream authenticates its caller again after this long.
constexpr Duration kStreamRound = Seconds(10);
constexpr Duration kStalledSubscriberTimeout = Seconds(30);

std::string_view MessageOf(const edge::GrpcRequest& request) {
  return {request.message.data(), request.message.size()};
}

absl::Status CheckRequest(const Handlers::Handler& handler, std::string_view message) {
  const auto flaw =
      ValueFlaw(*handler.type.key, message, {{.spare_levels = gateway::kRequestSpareLevels}});
  return flaw ? absl::InvalidArgumentError("the request is malformed: " + flaw->ToString())
              : absl::OkStatus();
}

absl::Status WriteMessages(Fiber& fiber, edge::GrpcServerStream& stream,
                           const std::vector<std::string>& messages) {
  size_t written = 0;
  fiber::Event done;
  fiber::Scope writer(fiber.scheduler());
  writer.Spawn("service.stream", [&](Fiber& own) {
    for (; written < messages.size(); ++written) stream.Write(own, messages[written]);
    done.Set();
  });
  for (size_t before = written; !done.Wait(fiber, fiber.now() + kStalledSubscriberTimeout);
       before = written) {
    if (written > before) continue;
    return absl::ResourceExhaustedError(
        "the subscriber has not read for 30 s; resume with the last cursor");
  }
  return absl::OkStatus();
}

class TypedPort final {
 public:
  TypedPort(ServiceGate& gate, ServiceGroups& groups, MethodGuard& guard)
      : handlers_(groups.handlers()),
        gate_(gate),
        groups_(groups),
        guard_(guard),
        authenticator_(groups) {
    for (uint32_t slot = 0; slot <= groups.slots(); ++slot) {
      waits_.emplace_back(groups.environment().scheduler, groups.link(slot));
      forecasts_.emplace_back(groups.large_response_bytes());
    }
  }

  Authenticator& authenticator() { return authenticator_; }

  // A call of lockstep.Group. Returns the state machine's result.
  Result ServeBytes(Fiber& fiber, const edge::GrpcRequest& request, bool is_query) {
    RETURN_IF_ERROR(CheckMember(request));
    const CallParts call = SplitRequest(MessageOf(request));
    if (call.principal) return absl::InvalidArgumentError("the request is malformed");
    ASSIGN_OR_RETURN(const auto* handler, handlers_.FindMethod(call.method, is_query));
    ASSIGN_OR_RETURN(Admitted admitted, Admit(fiber, request, call, is_query));
    if (!is_query && IsRpc(call.method)) RETURN_IF_ERROR(CheckRequest(*handler, call.message));
    Result result = is_query ? Read(fiber, request, admitted)
                             : Write(fiber, request, std::move(admitted), call.method);
    // The client decodes it too.
    if (result.ok()) groups_.DecodeForClient(fiber, *result).IgnoreError();
    return result;
  }

  // Returns the handler's response or error.
  Result ServeRpc(Fiber& fiber, const edge::GrpcRequest& request, const std::string& method) {
    const Handlers::Handler& handler = *handlers_.Find(Handlers::Kind::kMethod, method);
    const bool is_json = gateway::IsJsonCall(request);
    if (is_json || !handler.is_query) RETURN_IF_ERROR(CheckRequest(handler, MessageOf(request)));
    // A retry may have its fields or map entries in another order, and is still the same request.
    const bool has_key = request.metadata.Find(edge::kIdempotencyKeyHeader).has_value();
    const std::string normalized =
        has_key ? Normalized(handler.input_type, MessageOf(request)) : "";
    ASSIGN_OR_RETURN(Admitted admitted,
                     Admit(fiber, request, {method, has_key ? normalized : MessageOf(request)},
                           handler.is_query));
    ASSIGN_OR_RETURN(const std::string result,
                     handler.is_query ? Read(fiber, request, admitted)
                                      : Write(fiber, request, std::move(admitted), method));
    ASSIGN_OR_RETURN(const std::string_view response, groups_.DecodeForClient(fiber, result));
    return std::string(response);
  }

  // Each round authenticates again, so a revoked token gets no later message.
  absl::Status ServeStream(Fiber& fiber, const edge::GrpcRequest& request,
                           edge::GrpcServerStream& stream, const std::string& method) {
    const Handlers::Handler& handler = *handlers_.Find(Handlers::Kind::kMethod, method);
    std::string message;
    if (!stream.Read(fiber, &message)) return absl::InvalidArgumentError("the call has no request");
    RETURN_IF_ERROR(CheckRequest(handler, message));
    // It is compared with the next request, whatever the order of its fields.
    message = Normalized(handler.input_type, message);
    for (;;) {
      ASSIGN_OR_RETURN(const Admitted admitted,
                       Admit(fiber, request, {method, message}, /*is_query=*/true));
      ASSIGN_OR_RETURN(const std::string result, Run(fiber, request, admitted.slot, admitted.call));
      ASSIGN_OR_RETURN(const std::string_view list, groups_.DecodeForClient(fiber, result));
      const auto messages = Codec<std::vector<std::string>>::Decode(list);
      if (!messages) return absl::InternalError("a member sent a malformed result");
      if (!messages->empty()) {
        RETURN_IF_ERROR(WriteMessages(fiber, stream, *messages));
        std::string next = handler.resume(message, messages->back());
        if (next == message)
          return absl::InternalError("the stream's handler did not advance the cursor");
        message = std::move(next);
        // A long backlog must not hold the loop.
        fiber.SleepFor(Duration(1));
      } else if (const std::optional<Wait> wait = WaitOf(result)) {
        edge::NoteQuietStream(request);
        const MonoTime until = fiber.now() + std::min(wait->timeout, kStreamRound);
        RETURN_IF_ERROR(waits_[admitted.slot].Await(fiber, *wait, until, [] {}).status());
      } else {
        return absl::OkStatus();
      }
    }
  }

  Result ServeRoutes(Fiber& fiber, const edge::GrpcRequest& request) {
    RETURN_IF_ERROR(CheckMember(request));
    const MonoTime deadline = replica::QuorumDeadline(fiber, request);
    const Caller caller =
        gate_.CallerOf(request, std::string_view(kRoutesMethod).substr(1), /*is_query=*/true);
    RETURN_IF_ERROR(authenticator_.Screen(fiber, caller, deadline));
    ASSIGN_OR_RETURN(const auto list, groups_.main().client().Members(fiber, deadline));
    if (groups_.map().slots.size() != groups_.slots())
      return absl::UnavailableError("the slots are being created");
    Routes routes;
    for (const replica::Member& member : list->members)
      routes.members.push_back({member.id.value(), member.client_urls});
    for (const SlotPlace& place : groups_.map().slots)
      routes.leaders.push_back(place.ToPlace().Routes().front().value());
    return Encoded(routes);
  }

 private:
  // A call whose caller and slot are known.
  struct Admitted final {
    uint32_t slot = 0;
    GroupCall call;
  };

  absl::Status CheckMember(const edge::GrpcRequest& request) const {
    const auto expected = request.metadata.Find(kMemberHeader);
    if (!expected || *expected == absl::StrCat(groups_.environment().node.value()))
      return absl::OkStatus();
    return absl::UnavailableError(
        "another member advertises this address; check --advertise-client-urls");
  }

  absl::StatusOr<Admitted> Admit(Fiber& fiber, const edge::GrpcRequest& request,
                                 const CallParts& parts, bool is_query) {
    GroupCall call{is_query ? GroupCall::Verb::kQuery : GroupCall::Verb::kPropose,
                   internal::EncodeRequest(parts.method, parts.message)};
    call.is_of_client = true;
    if (is_query) {
      ASSIGN_OR_RETURN(const std::optional<Duration> staleness, replica::StalenessOfCall(request));
      if (staleness) call.staleness_ns = staleness->count();
    } else {
      ASSIGN_OR_RETURN(call.key, replica::KeyOfCall(request));
    }
    const MonoTime deadline = replica::QuorumDeadline(fiber, request);
    // A stale credential must not open a slot that is fresh.
    const bool is_as_stale = is_query && (groups_.slots() == 0 || groups_.is_standby());
    ASSIGN_OR_RETURN(const Authenticator::Answer who,
                     authenticator_.Identify(fiber, gate_.CallerOf(request, parts.method, is_query),
                                             is_as_stale ? call.staleness_ns : 0, deadline));
    RETURN_IF_ERROR(guard_.Check(fiber, parts.method, deadline));
    ASSIGN_OR_RETURN(const uint32_t slot, groups_.SlotOfCall(fiber, parts));
    if (slot == 0 && who.has_caught_up) call.staleness_ns.reset();
    if (who.principal) {
      runtime::NoteUser(fiber, *who.principal);
      RETURN_IF_ERROR(AddPrincipal(fiber, *who.principal, slot, call, deadline));
    }
    return Admitted{slot, std::move(call)};
  }

  absl::Status AddPrincipal(Fiber& fiber, const std::string& principal, uint32_t slot,
                            GroupCall& call, MonoTime deadline) {
    // The first attempt may be from before the version that added authentication.
    if (call.key && !call.key->sequence &&
        handlers_.Authenticator(machine::kFirstMachineVersion) == nullptr) {
      ASSIGN_OR_RETURN(const std::string is_known,
                       groups_.link(slot).Run(
                           fiber, {.verb = GroupCall::Verb::kFindKey, .key = call.key}, deadline));
      if (!is_known.empty()) return absl::OkStatus();
    }
    call.bytes = WithPrincipal(principal, call.bytes);
    // No client's own key has the zero that ends the principal.
    if (call.key) call.key->key.insert(0, Pack(principal));
    return absl::OkStatus();
  }

  Result Run(Fiber& fiber, const edge::GrpcRequest& request, uint32_t slot, GroupCall call) {
    return groups_.link(slot).Run(fiber, std::move(call), replica::QuorumDeadline(fiber, request));
  }

  // For a second look. The replica here does not go back, but that of a slot may be another one.
  Result ReadAgain(Fiber& fiber, const edge::GrpcRequest& request, uint32_t slot,
                   std::string bytes) {
    const bool has_one_replica = slot == 0 || groups_.is_standby();
    return Run(fiber, request, slot,
               {.bytes = std::move(bytes),
                .staleness_ns = has_one_replica ? std::nullopt : std::optional<int64_t>(0)});
  }

  Result Read(Fiber& fiber, const edge::GrpcRequest& request, const Admitted& admitted) {
    const auto read = [&] { return ReadAgain(fiber, request, admitted.slot, admitted.call.bytes); };
    size_t size = 0;
    {
      Result result =
          WaitOut(fiber, request, admitted.slot, Run(fiber, request, admitted.slot, admitted.call),
                  read, [] { return true; });
      if (!result.ok() || result->size() <= kSmallAnswerBytes()) return result;
      size = result->size();
    }
    // Reserving before the first read would let a few waiting calls hold all the room.
    if (request.room.Reserve(fiber, size)) return read();
    return absl::ResourceExhaustedError(request.room.Busy().message);
  }

  Result Write(Fiber& fiber, const edge::GrpcRequest& request, Admitted admitted,
               std::string_view method) {
    const uint32_t slot = admitted.slot;
    GroupCall& call = admitted.call;
    call.may_wait = true;
    const auto propose = [&] {
      return forecasts_[slot].Admit(
          fiber, request.room, method, replica::QuorumDeadline(fiber, request) - fiber.now(),
          [&] { return Run(fiber, request, slot, call); }, IsWaitingResult);
    };
    Result result = propose();
    if (result.ok() && IsWaitingResult(*result))
      result = WaitOutCommand(fiber, request, admitted, *std::move(result));
    const bool has_timed_out =
        result.ok() ? IsWaitingResult(*result) : absl::IsAlreadyExists(result.status());
    if (!has_timed_out) return result;
    // The last run's result is stored, so a copy of the call on another node cannot succeed later.
    call.may_wait = false;
    return propose();
  }

  // A dry run tells whether the command still waits, and how much room its result needs.
  Result WaitOutCommand(Fiber& fiber, const edge::GrpcRequest& request, const Admitted& admitted,
                        std::string waiting) {
    size_t needed = 0;
    size_t reserved = 0;
    int postponements = 0;
    // Returning the previous result gets the call another turn without a new event.
    const auto retry = [&]() -> Result {
      const std::string dry_run =
          internal::EncodeRequest(kDryRunQuery, Pack(groups_.environment().clock.Wall().ns));
      Result result = ReadAgain(fiber, request, admitted.slot, dry_run + admitted.call.bytes);
      if (result.ok() && !IsWaitingResult(*result)) {
        if (result->size() > reserved + kSmallAnswerBytes()) {
          needed = result->size();
          return waiting;
        }
        std::string().swap(*result);
        result = Run(fiber, request, admitted.slot, admitted.call);
        if (base::IsPostponed(result.status())) {
          ++postponements;
          return waiting;
        }
      }
      if (result.ok() && IsWaitingResult(*result)) {
        waiting = *result;
        needed = 0;
        postponements = 0;
      }
      return result;
    };
    const auto reserve = [&] {
      if (postponements > 0)
        fiber.SleepFor(std::min(Milliseconds(postponements), kPostponementPauseMax));
      if (std::exchange(reserved, needed) == needed) return true;
      return needed == 0 ? request.room.Reserve(fiber, 0)
                         : request.room.ReserveForWrite(fiber, needed) > 0;
    };
    return WaitOut(fiber, request, admitted.slot, waiting, retry, reserve);
  }

  // Retries after each event until the handler no longer waits or its time is up. The calls that
  // wait for one event take turns. `reserve` runs between turns, as it may wait for its client.
  Result WaitOut(Fiber& fiber, const edge::GrpcRequest& request, uint32_t slot, Result result,
                 absl::FunctionRef<Result()> retry, absl::FunctionRef<bool()> reserve) {
    const MonoTime start = fiber.now();
    const MonoTime last =
        request.deadline - std::min(kAnswerMargin, (request.deadline - start) / 4);
    while (const std::optional<Wait> wait = result.ok() ? WaitOf(*result) : std::nullopt) {
      if (!reserve()) return absl::ResourceExhaustedError(request.room.Busy().message);
      ASSIGN_OR_RETURN(const bool has_retried,
                       waits_[slot].Await(fiber, *wait, std::min(last, start + wait->timeout),
                                          [&] { result = retry(); }));
      if (!has_retried) break;
    }
    return result;
  }

  const Handlers handlers_;
  ServiceGate& gate_;
  ServiceGroups& groups_;
  MethodGuard& guard_;
  Authenticator authenticator_;
  std::deque<EventWaits> waits_;  // by slot
  // By slot, so that a slot without a quorum holds up no other.
  std::deque<edge::ResultForecast> forecasts_;
};

}  // namespace

void AddTypedMethods(ServiceGate& gate, ServiceGroups& groups, MethodGuard& guard,
                     edge::GrpcRegistry& registry) {
  for (const std::string& problem : DescribeUnmarkedStreams(groups.handlers())) {
    groups.environment().trace.Emit(runtime::TraceLevel::kWarning, "stream.cursor_unmarked",
                                    {{"error", problem}});
  }
  const auto port = std::make_shared<TypedPort>(gate, groups, guard);
  for (const char* method : {edge::kGroupPropose, edge::kGroupProposeOnce, edge::kGroupQuery}) {
    const auto serve = [port](Fiber& fiber, const edge::GrpcRequest& request, std::string* response,
                              const edge::UnaryHandler&) {
      const bool is_query = request.method == edge::kGroupQuery;
      return replica::Respond(port->ServeBytes(fiber, request, is_query), response);
    };
    registry.Intercept(method, serve, nullptr);
  }
  registry.AddUnary(kRoutesMethod,
                    [port](Fiber& fiber, const edge::GrpcRequest& request, std::string* response) {
                      return replica::Respond(port->ServeRoutes(fiber, request), response);
                    });
  const std::vector<std::string> rpcs = RpcsOf(groups.handlers());
  for (const std::string& rpc : rpcs) {
    const auto unary = [port, rpc](Fiber& fiber, const edge::GrpcRequest& request,
                                   std::string* response) {
      return replica::Respond(port->ServeRpc(fiber, request, rpc), response);
    };
    const auto streaming = [port, rpc](Fiber& fiber, const edge::GrpcRequest& request,
                                       edge::GrpcServerStream& stream) {
      return edge::GrpcStatus::Of(port->ServeStream(fiber, request, stream, rpc));
    };
    if (groups.handlers().Find(Handlers::Kind::kMethod, rpc)->resume) {
      registry.AddStreaming("/" + rpc, streaming, /*takes_one_message=*/true);
    } else {
      registry.AddUnary("/" + rpc, unary);
    }
  }
  gate.set_json_screen([&authenticator = port->authenticator()](
                           Fiber& fiber, const edge::GrpcRequest& request, const Caller& caller) {
    return authenticator.Screen(fiber, caller, replica::QuorumDeadline(fiber, request));
  });
  gate.GuardOwn(registry);
  if (!rpcs.empty()) AddReflection(registry, rpcs);
}

}  // namespace lockstep::service
