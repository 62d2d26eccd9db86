// BudgetedRoom: chooses the budget that pays for a response, for gRPC and the JSON gateway alike.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_BUDGETED_ROOM_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_BUDGETED_ROOM_H_

#include <cstddef>
#include <utility>

#include "framework/edge/grpc/grpc_budget.h"
#include "framework/edge/grpc/grpc_connection.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/edge/memory_lease.h"

namespace lockstep::edge {

// Borrows the connection's budget and the options.
class BudgetedRoom : public ResponseRoom {
 public:
  BudgetedRoom(ConnectionBudget& budget, const GrpcServerOptions& options, MonoTime deadline)
      : budget_(budget), options_(options), deadline_(deadline) {}
  BudgetedRoom(const BudgetedRoom&) = delete;
  BudgetedRoom& operator=(const BudgetedRoom&) = delete;
  ~BudgetedRoom() override { Unreserve(); }

  bool Reserve(Fiber& fiber, size_t bytes) final;
  size_t ReserveAvailable(Fiber& fiber) final;
  GrpcStatus Busy() const final;
  // Does not wait, and may exceed the budgets.
  void ReserveNow(size_t bytes);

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
  bool ReserveOrLeaseSmall(Fiber& fiber, size_t bytes);
  bool Lease(Fiber& fiber, MemoryBudget& from, fiber::Semaphore& turn, size_t bytes,
             MonoTime deadline);
  MonoTime DeadlineAfter(Fiber& fiber, Duration timeout) const;

  ConnectionBudget& budget_;
  const GrpcServerOptions& options_;
  const MonoTime deadline_;
  size_t reserved_bytes_ = 0;  // in budget_
  MemoryLease queue_;          // the client's own bound also covers a small lease
  MemoryLease lease_;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_BUDGETED_ROOM_H_
