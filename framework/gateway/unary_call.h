// UnaryCall: runs a unary handler for the gateway and turns its response into JSON.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_UNARY_CALL_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_UNARY_CALL_H_

#include <memory>
#include <optional>
#include <string>

#include "framework/edge/http/http_types.h"
#include "framework/gateway/answer_room.h"
#include "framework/gateway/incremental_json.h"
#include "framework/gateway/stream_call.h"

namespace lockstep::gateway {

// The handler has a fiber of its own, because one that sends parts goes on while the body is
// written. Borrows the server and the converter.
class UnaryCall final : public AnswerRoom, public std::enable_shared_from_this<UnaryCall> {
 public:
  // `may_chunk`: the caller of Run sends HttpResponse::more.
  UnaryCall(fiber::Scheduler& scheduler, edge::GrpcServer& server, const MessageJson& json,
            std::string response_type, CallFacts facts, bool may_chunk);

  // The result keeps this object alive.
  edge::HttpResponse Run(Fiber& fiber, const edge::UnaryHandler& handler, std::string message,
                         std::unique_ptr<CallRecord> record);
  bool sends_parts() const override { return may_chunk_; }

 private:
  bool WritePart(Fiber& fiber, absl::string_view part, size_t bytes_left) override;
  void End(edge::GrpcStatus status);
  // Nothing: the call has ended. Unwinds the handler at the deadline, as a gRPC server does.
  std::optional<std::string> TakeChunk(Fiber& fiber);
  edge::HttpResponse WholeAnswer(Fiber& fiber);

  const MessageJson& json_;
  const std::string response_type_;
  const CallFacts facts_;
  const bool may_chunk_;
  const Duration stall_timeout_;
  std::unique_ptr<CallRecord> record_;  // null once the call has ended
  edge::GrpcStatus status_;
  std::string response_;
  std::optional<IncrementalJson> parts_;
  std::string chunk_;
  fiber::WaitQueue changed_;
  fiber::Scope scope_;
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_UNARY_CALL_H_
