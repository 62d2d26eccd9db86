// AnswerRoom: what the answer to one call of the gateway takes of the memory that all clients
// share.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_ANSWER_ROOM_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_ANSWER_ROOM_H_

#include <cstddef>

#include "framework/edge/grpc/grpc_budget.h"
#include "framework/edge/grpc/grpc_server.h"
#include "framework/edge/grpc/grpc_service.h"

namespace lockstep::gateway {

// Lives until the answer is sent. Borrows the server, whose gRPC clients share the memory.
class AnswerRoom final : public edge::ResponseRoom {
 public:
  explicit AnswerRoom(edge::GrpcServer& server)
      : options_(server.options()), budget_(server.budget(), options_.queued_bytes_max) {}
  AnswerRoom(const AnswerRoom&) = delete;
  AnswerRoom& operator=(const AnswerRoom&) = delete;
  ~AnswerRoom() override { Hold(0); }

  bool Reserve(Fiber& fiber, size_t bytes) override;
  edge::GrpcStatus Busy() const override;

  // So much exists now; what was reserved for it is no longer set aside.
  void Hold(size_t bytes);
  // Whether the answers of all clients are at their bound, and a wait until they are not.
  bool server_is_full() const { return budget_.server_is_full(); }
  void AwaitRoom(Fiber& fiber) { budget_.AwaitRoom(fiber); }

 private:
  const edge::GrpcServerOptions& options_;
  size_t reserved_bytes_ = 0;
  edge::ConnectionBudget budget_;
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_ANSWER_ROOM_H_
