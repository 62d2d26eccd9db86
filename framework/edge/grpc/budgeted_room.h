// BudgetedRoom: chooses the budget that pays for a response, for gRPC and the JSON gateway alike.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_BUDGETED_ROOM_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_BUDGETED_ROOM_H_

#include <cstddef>
#include <utility>

#include "framework/edge/grpc/grpc_budget.h"
#include "framework/edge/grpc/grpc_connection.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/grpc/response_lanes.h"
#include "framework/edge/memory_lease.h"

namespace lockstep::edge {

// What a unary call is charged besides its bytes while its handler waits or runs: a stack, mostly.
inline constexpr size_t kRunningCallBytes = size_t{8} * 1024;

// Borrows the connection's budget, its lanes and the options.
class BudgetedRoom : public ResponseRoom {
 public:
  BudgetedRoom(ConnectionBudget& budget, ResponseLanes& lanes, const GrpcServerOptions& options,
               MonoTime deadline)
      : budget_(budget), lanes_(lanes), options_(options), deadline_(deadline) {}
  BudgetedRoom(const BudgetedRoom&) = delete;
  BudgetedRoom& operator=(const BudgetedRoom&) = delete;
  ~BudgetedRoom() override { Unreserve(); }

  bool Reserve(Fiber& fiber, size_t bytes) final;
  size_t ReserveAvailable(Fiber& fiber) final;
  size_t ReserveForLookup(Fiber& fiber) final;
  size_t ReserveForWrite(Fiber& fiber, size_t bytes) final;
  GrpcStatus Busy() const final;
  // For the next message of a stream. Does not wait, and may exceed the budgets.
  void HoldForStream(size_t bytes);
  // Where the response of a unary call counts while it is queued.
  ResponseLane lane() const { return lane_; }

  // OK, or what the client gets in place of a finished response of that size. While another
  // large response waits for this client, the client's own bound pays, so that it stops a client
  // that keeps asking and reads nothing.
  GrpcStatus Admit(size_t bytes, bool has_large_queued = false);
  // Whether GrpcBudget::large pays for the response. If not, the connection must count it.
  bool is_large() const { return lease_.budget() == &budget_.server().large; }
  // The room in GrpcBudget::small or large, if any. Keep it until the response is sent.
  MemoryLease& lease() { return lease_; }
  // Gives up all room except the lease.
  void Unreserve();

 private:
  // Gives up all room, for a new reservation in that lane.
  void Restart(ResponseLane lane);
  bool AreReadsWaiting(size_t bytes) const;
  bool OvertakeReads(Fiber& fiber, size_t bytes);
  size_t ReserveUnsized(Fiber& fiber);
  bool ReserveOrLeaseSmall(Fiber& fiber, size_t bytes);
  bool Lease(Fiber& fiber, MemoryBudget& from, fiber::Semaphore& turn, size_t bytes,
             MonoTime deadline);
  MonoTime DeadlineAfter(Fiber& fiber, Duration timeout) const;

  ConnectionBudget& budget_;
  ResponseLanes& lanes_;
  const GrpcServerOptions& options_;
  const MonoTime deadline_;
  size_t reserved_bytes_ = 0;  // in budget_
  MemoryLease queue_;          // in the connection's lane, beside a lease
  MemoryLease lease_;
  MemoryLease spare_;  // of a write whose response has an unknown size
  ResponseLane lane_ = ResponseLane::kUnreserved;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_BUDGETED_ROOM_H_
