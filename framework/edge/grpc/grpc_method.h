// Unary methods whose requests and responses are protobuf messages.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_METHOD_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_METHOD_H_

#include <algorithm>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "framework/edge/grpc/grpc_service.h"

namespace lockstep::edge {

// When a handler should give up: after `timeout`, or a tenth before its client does, which then
// hears the reason.
inline MonoTime AnswerDeadline(MonoTime now, const GrpcRequest& call, Duration timeout) {
  if (call.deadline == kNoDeadline) return now + timeout;
  return std::min(now + timeout, call.deadline - (call.deadline - now) / 10);
}

// `serve(Fiber&, const GrpcRequest&, Request&, Response&)` returns an absl::Status and may suspend.
// A malformed request is refused before.
template <typename Request, typename Response, typename Serve>
void AddMethod(GrpcRegistry& registry, std::string method, Serve serve) {
  registry.AddUnary(
      std::move(method), [serve](Fiber& fiber, const GrpcRequest& call, std::string* bytes) {
        Request request;
        if (!request.ParseFromArray(call.message.data(), static_cast<int>(call.message.size()))) {
          return GrpcStatus(GrpcCode::kInvalidArgument, "the request is malformed");
        }
        Response response;
        const absl::Status status = serve(fiber, call, request, response);
        if (status.ok()) response.SerializeToString(bytes);
        return GrpcStatus::Of(status);
      });
}

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_GRPC_METHOD_H_
