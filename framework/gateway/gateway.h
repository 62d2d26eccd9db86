// Gateway: gRPC methods as JSON over HTTP.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_GATEWAY_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_GATEWAY_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/edge/grpc/grpc_server.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/http/http_types.h"
#include "framework/edge/http/web_socket_session.h"
#include "framework/fiber/sync.h"
#include "framework/gateway/call_record.h"
#include "framework/gateway/json_lines.h"
#include "framework/gateway/json_values.h"
#include "framework/gateway/message_json.h"
#include "framework/gateway/stream_call.h"

namespace lockstep::gateway {

// Decides on a call with one request before its body is converted: the message is still JSON. May
// suspend.
using Authorizer = edge::GrpcRegistry::Guard;

// What a gateway serves.
struct Api final {
  JsonSchema schema;
  // The gRPC method that a path calls; "": none. Nothing: the path is not the gateway's.
  std::function<std::optional<std::string_view>(std::string_view path)> method_at;
  Authorizer authorize{};           // may be null
  bool authorizes_streams = false;  // otherwise only unary calls
  // The streams are those of a typed service: they have cursors, a GET reads them as server-sent
  // events, and their clients read by lines.
  bool has_typed_streams = false;
  // StreamCall::HeartbeatRule for a POST. May be null.
  std::function<std::string(std::string_view method, std::string_view request, bool is_proxied)>
      heartbeat_request{};
};

// Whether a unary call came through a Gateway, and so has passed Api::authorize.
bool IsJsonCall(const edge::GrpcRequest& request);

// For a POST, turns a request into the message that a gRPC client would
// send, calls the same handler, and turns its answer into JSON. The headers Authorization,
// Idempotency-Key and Grpc-Metadata-* are the call's metadata, Grpc-Timeout its deadline. Errors
// and streams look as those of etcd 3.4 (answers.h). The same paths take WebSockets, for streams
// whose client goes on asking. What is none of its paths is for `others`.
class Gateway final : public edge::HttpHandler {
 public:
  // The server and `others` are borrowed. The server's options hold here, too. At most `calls_max`
  // calls run at a time and further ones wait, as if all came from one gRPC client; 0: any number.
  // `values_max`: of the JSON of one request.
  Gateway(Api api, edge::GrpcServer& server, edge::HttpHandler& others, size_t calls_max = 0,
          size_t values_max = kJsonValuesMax);

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override;
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return others_.Refuse(refusal);
  }

 private:
  edge::HttpResponse Call(Fiber& fiber, const edge::HttpRequest& request, CallFacts facts);
  std::optional<edge::HttpResponse> Refusal(Fiber& fiber, const edge::GrpcMethod& method,
                                            const std::string& body, const CallFacts& facts);
  edge::HttpResponse CallUnary(Fiber& fiber, const edge::GrpcMethod& method,
                               const MethodTypes& types, const std::string& body, CallFacts facts,
                               bool may_chunk);
  edge::HttpResponse CallStreaming(Fiber& fiber, const edge::GrpcMethod& method,
                                   const MethodTypes& types, const edge::HttpRequest& request,
                                   CallFacts facts);
  Padding PaddingFor(const edge::HttpRequest& request, const MethodTypes& types,
                     const CallFacts& facts) const;
  edge::HttpResponse CallForEvents(Fiber& fiber, const edge::HttpRequest& request, CallFacts facts);
  edge::HttpResponse OpenSocket(const edge::HttpRequest& request, CallFacts facts);
  void ServeSocket(Fiber& fiber, runtime::Stream& stream, const CallFacts& facts);

  // A request as a message: of a JSON value with so many parts, of the first one in a body.
  // INVALID_ARGUMENT, RESOURCE_EXHAUSTED. They suspend if it is large.
  absl::StatusOr<std::string> MessageOf(Fiber& fiber, const MethodTypes& types,
                                        std::string_view json, size_t parts);
  absl::StatusOr<std::string> FirstMessageOf(Fiber& fiber, const MethodTypes& types,
                                             std::string_view body);
  absl::StatusOr<bool> PushSome(Fiber& fiber, StreamCall& call, const MethodTypes& types,
                                JsonValues& values);
  void Listen(Fiber& fiber, edge::WebSocketSession& socket, StreamCall& call,
              const MethodTypes& types);
  const MessageJson& json();
  // Begins a call when it may run. Null: its deadline has passed. Suspends.
  std::unique_ptr<CallRecord> Begin(Fiber& fiber, const edge::GrpcMethod& method,
                                    MonoTime deadline);

  const Api api_;
  edge::GrpcServer& server_;
  edge::HttpHandler& others_;
  const size_t values_max_;
  fiber::Semaphore converting_{1};           // large requests take turns
  std::unique_ptr<MessageJson> json_;        // from the first call on
  std::shared_ptr<fiber::Semaphore> turns_;  // null: every call may run
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_GATEWAY_H_
