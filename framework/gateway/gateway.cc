#include "framework/gateway/gateway.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/edge/group_protocol.h"
#include "framework/edge/http/web_socket_session.h"
#include "framework/gateway/answers.h"
#include "framework/gateway/server_events.h"
#include "framework/gateway/unary_call.h"

namespace lockstep::gateway {
namespace {

using edge::GrpcCode;
using edge::GrpcStatus;
using edge::HttpResponse;

constexpr char kMetadataPrefix[] = "grpc-metadata-";
// So much JSON is converted without a pause: one request, or several of a stream.
constexpr limits::Tunable<size_t> kSmallRequestValues{"gateway.small_request_values", 256, 1, 16};
constexpr limits::Tunable<size_t> kSmallRequestBytes{"gateway.small_request_bytes",
                                                     size_t{256} * 1024, 1, 256};
// About as long as the conversion takes.
constexpr Duration kPausePerValue = Microseconds(2);

// The headers that become metadata. Nothing: a timeout that is none.
std::optional<CallFacts> FactsOf(Fiber& fiber, const edge::HttpRequest& request,
                                 std::string_view method) {
  CallFacts facts;
  facts.method = std::string(method);
  facts.peer = request.peer;
  for (const auto& [given, value] : request.headers.all()) {
    const std::string name = absl::AsciiStrToLower(given);
    if (name == "authorization" || name == edge::kIdempotencyKeyHeader || name == "traceparent" ||
        name == "tracestate") {
      facts.metadata.Add(name, value);
    } else if (absl::StartsWith(name, kMetadataPrefix)) {
      facts.metadata.Add(name.substr(sizeof(kMetadataPrefix) - 1), value);
    } else if (name == "grpc-timeout") {
      const std::optional<Duration> timeout = edge::ParseGrpcTimeout(value);
      if (!timeout) return std::nullopt;
      if (timeout->count() < kNoDeadline.ns - fiber.now().ns)
        facts.deadline = fiber.now() + *timeout;
    }
  }
  return facts;
}

// nginx writes Host and Content-Length itself, and then its client's headers. HTTP libraries put
// another header between the two, or none after them.
bool HasNginxOrder(const edge::HttpHeaders& headers) {
  std::vector<std::string_view> names;
  for (const auto& [name, value] : headers.all()) {
    if (name != "Connection" || value != "close") names.emplace_back(name);
  }
  return names.size() > 2 && names[0] == "Host" && names[1] == "Content-Length";
}

// By default, neither nginx nor haproxy names itself. But nginx before 1.29.7 speaks HTTP/1.0, and
// haproxy writes the names of headers in lower case and drops keep-alive.
bool SeemsProxied(const edge::HttpRequest& request) {
  const edge::HttpHeaders& headers = request.headers;
  if (request.minor_version == 0 || HasNginxOrder(headers)) return true;
  for (const char* name : {"Via", "Forwarded", "X-Forwarded-For", "X-Real-IP"}) {
    if (headers.Find(name)) return true;
  }
  return headers.Find("Connection") != "keep-alive" &&
         std::ranges::any_of(headers.all(), [](const auto& one) { return one.first == "host"; });
}

// Only a bearer token in the header comes first: a browser also sends a proxy's Basic credentials.
void AddUrlToken(const std::string& token, edge::Metadata& metadata) {
  const absl::string_view header = metadata.Find("authorization").value_or("");
  if (token.empty() || absl::StartsWithIgnoreCase(header, "Bearer ")) return;
  edge::Metadata all;
  all.Add("authorization", "Bearer " + token);
  for (size_t i = 0; i < metadata.size(); ++i) all.Add(metadata.name(i), metadata.value(i));
  metadata = std::move(all);
}

GrpcStatus TooLate() { return {GrpcCode::kDeadlineExceeded, "context deadline exceeded"}; }

}  // namespace

bool IsJsonCall(const edge::GrpcRequest& request) {
  return dynamic_cast<const AnswerRoom*>(&request.room) != nullptr;
}

Gateway::Gateway(Api api, edge::GrpcServer& server, edge::HttpHandler& others, size_t calls_max,
                 size_t values_max)
    : api_(std::move(api)), server_(server), others_(others), values_max_(values_max) {
  if (calls_max > 0) turns_ = std::make_shared<fiber::Semaphore>(calls_max);
}

std::unique_ptr<CallRecord> Gateway::Begin(Fiber& fiber, const edge::GrpcMethod& method,
                                           MonoTime deadline) {
  std::shared_ptr<void> turn;
  if (turns_ != nullptr) {
    if (!turns_->Acquire(fiber, deadline)) return nullptr;
    turn = std::shared_ptr<void>(turns_.get(), [turns = turns_](const void*) { turns->Release(); });
  }
  return std::make_unique<CallRecord>(method.counts, std::move(turn));
}

HttpResponse Gateway::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  const std::optional<std::string_view> routed = api_.method_at(request.path());
  if (!routed) return others_.Handle(fiber, request);
  const std::string_view method = *routed;
  if (method.empty()) return edge::PlainText(404, "Not Found\n");
  const bool is_socket = edge::WantsWebSocket(request);
  const bool is_listener =
      api_.has_typed_streams && WantsEvents(request) && json().TypesOf(method).responses_stream;
  if (request.method != "POST" && !is_socket && !is_listener)
    return edge::PlainText(405, "Method Not Allowed\n");
  std::optional<CallFacts> facts = FactsOf(fiber, request, method);
  if (!facts) {
    const std::string timeout(request.headers.Find("grpc-timeout").value_or(""));
    return ErrorAnswer(
        {GrpcCode::kInvalidArgument, absl::StrCat("invalid grpc-timeout: ", timeout)});
  }
  if (server_.registry().Find(facts->method) == nullptr)
    return ErrorAnswer(server_.registry().DescribeMissing(facts->method));
  if (is_socket) return OpenSocket(request, *std::move(facts));
  if (is_listener) return KeepListener(CallForEvents(fiber, request, *std::move(facts)));
  return Call(fiber, request, *std::move(facts));
}

HttpResponse Gateway::Call(Fiber& fiber, const edge::HttpRequest& request, CallFacts facts) {
  const edge::GrpcMethod& method = *server_.registry().Find(facts.method);
  const MethodTypes types = json().TypesOf(facts.method);
  if (method.unary)
    return CallUnary(fiber, method, types, request.body, std::move(facts), /*may_chunk=*/true);
  return CallStreaming(fiber, method, types, request, std::move(facts));
}

const MessageJson& Gateway::json() {
  if (json_ == nullptr) json_ = std::make_unique<MessageJson>(api_.schema);
  return *json_;
}

absl::StatusOr<std::string> Gateway::MessageOf(Fiber& fiber, const MethodTypes& types,
                                               std::string_view json, size_t parts) {
  if (json == "null") return std::string();
  // protobuf cannot be interrupted, so the loop serves others between two large requests.
  if (parts > kSmallRequestValues() || json.size() > kSmallRequestBytes()) {
    converting_.Acquire(fiber);
    const absl::Cleanup release = [this] { converting_.Release(); };
    // The first pause updates the loop's clock, which the conversion before has left behind.
    fiber.SleepFor(Duration(1));
    fiber.SleepFor(static_cast<int64_t>(parts) * kPausePerValue);
  }
  const size_t message_bytes_max = server_.options().limits.message_bytes_max;
  ASSIGN_OR_RETURN(std::string message, json_->ToBytes(types.request, json));
  if (message.size() <= message_bytes_max) return message;
  return absl::ResourceExhaustedError(absl::StrCat(
      "grpc: received message larger than max (", message.size(), " vs. ", message_bytes_max, ")"));
}

// What follows is not looked at, as by etcd.
absl::StatusOr<std::string> Gateway::FirstMessageOf(Fiber& fiber, const MethodTypes& types,
                                                    std::string_view body) {
  JsonValues values(body, values_max_);
  ASSIGN_OR_RETURN(const std::string_view json, values.Next());
  // (Nothing at all is a request without fields.)
  return json.empty() ? std::string() : MessageOf(fiber, types, json, values.parts());
}

std::optional<HttpResponse> Gateway::Refusal(Fiber& fiber, const edge::GrpcMethod& method,
                                             const std::string& body, const CallFacts& facts) {
  if (!api_.authorize || (!method.unary && !api_.authorizes_streams)) return std::nullopt;
  AnswerRoom room(server_);
  const GrpcStatus allowed =
      api_.authorize(fiber, {facts.method, body, facts.metadata, facts.deadline, facts.peer, room});
  if (allowed.ok()) return std::nullopt;
  CallRecord(method.counts, nullptr).End(allowed.code);
  return ErrorAnswer(allowed);
}

HttpResponse Gateway::CallUnary(Fiber& fiber, const edge::GrpcMethod& method,
                                const MethodTypes& types, const std::string& body, CallFacts facts,
                                bool may_chunk) {
  if (auto refusal = Refusal(fiber, method, body, facts)) return *std::move(refusal);
  absl::StatusOr<std::string> message = FirstMessageOf(fiber, types, body);
  if (!message.ok()) return ErrorAnswer(GrpcStatus::Of(message.status()));

  std::unique_ptr<CallRecord> record = Begin(fiber, method, facts.deadline);
  if (record == nullptr) return ErrorAnswer(TooLate());
  const auto call = std::make_shared<UnaryCall>(fiber.scheduler(), server_, *json_, types.response,
                                                std::move(facts), may_chunk);
  return call->Run(fiber, method.unary, *std::move(message), std::move(record));
}

// Hands on the next messages; false: there are no more. UNKNOWN says what makes no sense.
absl::StatusOr<bool> Gateway::PushSome(Fiber& fiber, StreamCall& call, const MethodTypes& types,
                                       JsonValues& values) {
  const size_t bytes = values.left().size();
  for (size_t parts = 0;
       parts < kSmallRequestValues() && bytes - values.left().size() < kSmallRequestBytes();
       parts += values.parts()) {
    const absl::StatusOr<std::string_view> json = values.Next();
    if (json.ok() && json->empty()) return false;
    absl::StatusOr<std::string> message =
        json.ok() ? MessageOf(fiber, types, *json, values.parts()) : json.status();
    if (absl::IsResourceExhausted(message.status())) return message.status();
    if (!message.ok()) return absl::UnknownError(message.status().message());
    call.Push(*std::move(message));
  }
  return true;
}

Padding Gateway::PaddingFor(const edge::HttpRequest& request, const MethodTypes& types,
                            const CallFacts& facts) const {
  // Some of etcd's clients parse each chunk as one JSON value.
  if (!api_.has_typed_streams)
    return SeemsProxied(request) && !types.requests_stream ? Padding::kHeartbeat : Padding::kNone;
  // Released clients do not name themselves, but nobody else has a reason to send a stream both.
  const bool is_own_client = facts.metadata.Find(edge::kIdempotencyKeyHeader) &&
                             facts.metadata.Find(edge::kQuorumTimeoutHeader);
  if (!is_own_client) return Padding::kHeartbeat;
  return request.minor_version == 0 ? Padding::kOpenLine : Padding::kSilence;
}

HttpResponse Gateway::CallStreaming(Fiber& fiber, const edge::GrpcMethod& method,
                                    const MethodTypes& types, const edge::HttpRequest& request,
                                    CallFacts facts) {
  const std::string& body = request.body;
  if (auto refusal = Refusal(fiber, method, body, facts)) return *std::move(refusal);
  const Padding padding = PaddingFor(request, types, facts);
  const auto call =
      std::make_shared<StreamCall>(fiber.scheduler(), server_, *json_, types.response, facts);
  if (api_.heartbeat_request) {
    call->set_heartbeat_rule(
        [this, name = facts.method, is_proxied = SeemsProxied(request)](std::string_view message) {
          return api_.heartbeat_request(name, message, is_proxied);
        });
  }
  // The HTTP server stops counting the body when the answer begins.
  if (!call->charge().Resize(body.size()))
    return ErrorAnswer({GrpcCode::kResourceExhausted, server_.options().limits.busy_text});
  std::string rest;
  if (types.requests_stream) {
    JsonValues values(body, values_max_);
    const absl::StatusOr<bool> pushed = PushSome(fiber, *call, types, values);
    // As by etcd: behind something that makes sense, what makes none is the end.
    if (!pushed.ok() && !call->has_requests()) return ErrorAnswer(GrpcStatus::Of(pushed.status()));
    if (pushed.value_or(false)) rest = std::string(values.left());
  } else {
    absl::StatusOr<std::string> message = FirstMessageOf(fiber, types, body);
    if (!message.ok()) return ErrorAnswer(GrpcStatus::Of(message.status()));
    call->Push(*std::move(message));
  }
  std::unique_ptr<CallRecord> record = Begin(fiber, method, facts.deadline);
  if (record == nullptr) return ErrorAnswer(TooLate());
  const bool feeds = types.requests_stream && (!rest.empty() || call->charge().bytes() > 0);
  if (!feeds) call->EndRequests();
  call->Start(method.streaming, std::move(record));
  if (feeds) {
    const auto text = std::make_shared<std::string>(std::move(rest));
    call->Feed([this, own = call.get(), types, text,
                values = JsonValues(*text, values_max_)](Fiber& feeding) mutable {
      if (PushSome(feeding, *own, types, values).value_or(false)) return true;
      std::string().swap(*text);
      return false;
    });
  }
  return AnswerWithLines(fiber, call, padding);
}

HttpResponse Gateway::CallForEvents(Fiber& fiber, const edge::HttpRequest& request,
                                    CallFacts facts) {
  const edge::GrpcMethod& method = *server_.registry().Find(facts.method);
  const MethodTypes types = json().TypesOf(facts.method);
  const absl::StatusOr<EventQuery> query = EventQuery::Of(request);
  if (!query.ok()) return ErrorAnswer(GrpcStatus::Of(query.status()));
  AddUrlToken(query->token, facts.metadata);
  if (auto refusal = Refusal(fiber, method, query->request, facts)) return *std::move(refusal);
  absl::StatusOr<std::string> message = FirstMessageOf(fiber, types, query->request);
  const absl::Status is_valid = message.ok()
                                    ? ResumeAfterLastEvent(request, *json_, types.request, *message)
                                    : message.status();
  if (!is_valid.ok()) return ErrorAnswer(GrpcStatus::Of(is_valid));
  std::unique_ptr<CallRecord> record = Begin(fiber, method, facts.deadline);
  if (record == nullptr) return ErrorAnswer(TooLate());
  const auto call = std::make_shared<StreamCall>(fiber.scheduler(), server_, *json_, types.response,
                                                 std::move(facts));
  call->Push(*std::move(message));
  call->EndRequests();
  call->Start(method.streaming, std::move(record));
  return AnswerWithEvents(fiber, call, *json_, types.response);
}

HttpResponse Gateway::OpenSocket(const edge::HttpRequest& request, CallFacts facts) {
  HttpResponse answer = edge::AcceptWebSocket(request);
  // (A browser's WebSocket sends no headers of one's own: the token is the second "protocol".)
  const std::string protocols(request.headers.Find("Sec-WebSocket-Protocol").value_or(""));
  const std::vector<std::string> names = absl::StrSplit(protocols, ',');
  if (names.size() == 2 && names[0] == "Bearer") {
    answer.headers.Add("Sec-WebSocket-Protocol", "Bearer");
    facts.metadata.Add("authorization",
                       absl::StrCat("Bearer ", absl::StripAsciiWhitespace(names[1])));
  }
  answer.take_over = [this, facts = std::move(facts)](Fiber& fiber, runtime::Stream& stream) {
    ServeSocket(fiber, stream, facts);
  };
  return answer;
}

void Gateway::Listen(Fiber& fiber, edge::WebSocketSession& socket, StreamCall& call,
                     const MethodTypes& types) {
  bool is_first = true;
  while (const std::optional<std::string> text = socket.Read(fiber)) {
    if (types.requests_stream) {
      JsonValues values(*text, values_max_);
      absl::StatusOr<bool> has_more = PushSome(fiber, call, types, values);
      while (call.AwaitRead(fiber) && has_more.value_or(false))
        has_more = PushSome(fiber, call, types, values);
      // As in etcd, a stream outlives a message that is not JSON.
      if (absl::IsResourceExhausted(has_more.status()))
        call.Refuse(GrpcStatus::Of(has_more.status()));
      if (!has_more.ok()) call.EndRequests();
    } else if (std::exchange(is_first, false)) {
      absl::StatusOr<std::string> message = FirstMessageOf(fiber, types, *text);
      if (!message.ok()) {
        call.Refuse(GrpcStatus::Of(message.status()));
        continue;
      }
      if (!call.charge().Resize(message->size()))
        return socket.Close(fiber, edge::WebSocketEnd::kTryAgainLater);
      call.Push(*std::move(message));
      call.EndRequests();
    }
  }
}

// Each message of the client is what the body of a request would be, each line of the answer one
// message.
void Gateway::ServeSocket(Fiber& fiber, runtime::Stream& stream, const CallFacts& facts) {
  edge::WebSocketSession socket(stream, 2 * server_.options().limits.message_bytes_max,
                                server_.budget());
  const edge::GrpcMethod& method = *server_.registry().Find(facts.method);
  const MethodTypes types = json().TypesOf(facts.method);
  if (method.unary) {
    const std::optional<std::string> body = socket.Read(fiber);
    if (!body) return;
    socket.Write(fiber, CallUnary(fiber, method, types, *body, facts, /*may_chunk=*/false).body);
    return socket.Close(fiber, edge::WebSocketEnd::kNormal);
  }
  if (const auto refusal = Refusal(fiber, method, "", facts)) {
    socket.Write(fiber, refusal->body);
    return socket.Close(fiber, edge::WebSocketEnd::kNormal);
  }
  std::unique_ptr<CallRecord> record = Begin(fiber, method, facts.deadline);
  if (record == nullptr) {
    socket.Write(fiber, StreamError(TooLate()));
    return socket.Close(fiber, edge::WebSocketEnd::kNormal);
  }
  StreamCall call(fiber.scheduler(), server_, json(), types.response, facts);
  call.Start(method.streaming, std::move(record));
  fiber::Event over;
  fiber::Scope both(fiber.scheduler());
  both.Spawn("gateway.listen", [&](Fiber& listening) {
    Listen(listening, socket, call, types);
    over.Set();
  });
  both.Spawn("gateway.tell", [&](Fiber& telling) {
    while (const std::optional<std::string> lines = call.Take(telling)) {
      for (const absl::string_view line : absl::StrSplit(*lines, '\n', absl::SkipEmpty())) {
        // (A part of it may have gone out: whatever came behind that would be no frame.)
        if (!socket.Write(telling, {line.data(), line.size()})) return over.Set();
      }
    }
    socket.Close(telling, edge::WebSocketEnd::kNormal);
    over.Set();
  });
  over.Wait(fiber);
}

}  // namespace lockstep::gateway
