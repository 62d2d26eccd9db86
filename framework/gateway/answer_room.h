// AnswerRoom: what the answer to one call of the gateway takes of the memory that all clients
// share.
#ifndef LOCKSTEP_FRAMEWORK_GATEWAY_ANSWER_ROOM_H_
#define LOCKSTEP_FRAMEWORK_GATEWAY_ANSWER_ROOM_H_

#include <cstddef>

#include "framework/edge/grpc/budgeted_room.h"
#include "framework/edge/grpc/grpc_budget.h"
#include "framework/edge/grpc/grpc_server.h"
#include "framework/edge/grpc/grpc_service.h"

namespace lockstep::gateway {

// Lives until the answer is sent. Borrows the server, whose gRPC clients share the memory.
class AnswerRoom : public edge::ResponseRoom {
 public:
  explicit AnswerRoom(edge::GrpcServer& server)
      : budget_(server.budget(), server.options().queued_bytes_max),
        lanes_(server.budget(), server.options().queued_bytes_max),
        room_(budget_, lanes_, server.options(), kNoDeadline) {}
  AnswerRoom(const AnswerRoom&) = delete;
  AnswerRoom& operator=(const AnswerRoom&) = delete;

  bool Reserve(Fiber& fiber, size_t bytes) override { return room_.Reserve(fiber, bytes); }
  size_t ReserveAvailable(Fiber& fiber) override { return room_.ReserveAvailable(fiber); }
  size_t ReserveForWrite(Fiber& fiber, size_t bytes) override {
    return room_.ReserveForWrite(fiber, bytes);
  }
  edge::GrpcStatus Busy() const override { return room_.Busy(); }

  // Call it when a unary handler has returned: see BudgetedRoom::Admit.
  edge::GrpcStatus Admit(size_t bytes);
  // So much exists now; what was reserved for it is no longer set aside.
  void Hold(size_t bytes);
  // Whether the answers of all clients are at their bound, and a wait until they are not.
  bool server_is_full() const { return budget_.server_is_full(); }
  void AwaitRoom(Fiber& fiber) { budget_.AwaitRoom(fiber); }

 private:
  edge::ConnectionBudget budget_;
  edge::ResponseLanes lanes_;
  edge::BudgetedRoom room_;
  bool is_admitted_ = false;
};

}  // namespace lockstep::gateway

#endif  // LOCKSTEP_FRAMEWORK_GATEWAY_ANSWER_ROOM_H_
