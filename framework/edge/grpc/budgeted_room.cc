#include "framework/edge/grpc/budgeted_room.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "framework/edge/grpc/response_overflow.h"

namespace lockstep::edge {

bool BudgetedRoom::Reserve(Fiber& fiber, size_t bytes) {
  Unreserve();
  lease_ = {};
  if (bytes <= kSmallResponseBytes) return ReserveOrLeaseSmall(fiber, bytes);
  if (bytes > limits::kResponseRoomBytes) {
    // Long enough to outlast the clients that have stalled.
    return Lease(fiber, budget_.server_.large, budget_.large_turn_, bytes,
                 DeadlineAfter(fiber, options_.stall_timeout + options_.room_timeout));
  }
  const size_t wanted = std::min(bytes, options_.queued_bytes_max);
  if (!budget_.Reserve(fiber, wanted, DeadlineAfter(fiber, options_.room_timeout))) return false;
  reserved_bytes_ = wanted;
  return true;
}

size_t BudgetedRoom::ReserveAvailable(Fiber& fiber) {
  Unreserve();
  lease_ = {};
  if (!ReserveOrLeaseSmall(fiber, limits::kResponseRoomBytes)) return 0;
  return lease_.budget() == nullptr ? limits::kResponseRoomBytes : kSmallResponseBytes;
}

bool BudgetedRoom::ReserveOrLeaseSmall(Fiber& fiber, size_t bytes) {
  const MonoTime deadline = DeadlineAfter(fiber, options_.room_timeout);
  const size_t wanted = std::min(bytes, options_.queued_bytes_max);
  if (!budget_.queue_.Acquire(fiber, wanted, deadline)) return false;
  GrpcBudget& server = budget_.server_;
  if (server.overflow.IsAvailable(0) && server.responses.IsAvailable(wanted)) {
    reserved_bytes_ = wanted;
    budget_.reserved_bytes_ += wanted;
    budget_.Share();
    return true;
  }
  const size_t small = std::min(wanted, kSmallResponseBytes);
  queue_ = MemoryLease(budget_.queue_, wanted);
  queue_.Resize(small);
  return Lease(fiber, server.small, budget_.small_turn_, small, deadline);
}

bool BudgetedRoom::Lease(Fiber& fiber, MemoryBudget& from, fiber::Semaphore& turn, size_t bytes,
                         MonoTime deadline) {
  if (!turn.Acquire(fiber, deadline)) return false;
  const absl::Cleanup end_turn = [&] { turn.Release(); };
  if (!from.Acquire(fiber, bytes, deadline)) return false;
  lease_ = MemoryLease(from, bytes);
  return true;
}

void BudgetedRoom::ReserveNow(size_t bytes) {
  reserved_bytes_ += bytes;
  budget_.ReserveNow(bytes);
}

GrpcStatus BudgetedRoom::Admit(size_t bytes, bool has_large_queued) {
  MemoryBudget& large = budget_.server_.large;
  // Half of that budget is kept for calls that reserve it in advance.
  if (bytes > limits::kResponseRoomBytes && !is_large() && !has_large_queued &&
      !large.has_waiters() && large.free_bytes() >= bytes + large.pool_bytes_max() / 2) {
    lease_ = MemoryLease(large, 0);
  }
  lease_.Resize(bytes);
  return is_large() ? GrpcStatus() : AdmitResponse(budget_.server(), bytes);
}

void BudgetedRoom::Unreserve() {
  if (reserved_bytes_ > 0) budget_.Unreserve(std::exchange(reserved_bytes_, 0));
  queue_ = {};
}

GrpcStatus BudgetedRoom::Busy() const {
  return {GrpcCode::kResourceExhausted, options_.limits.busy_text};
}

MonoTime BudgetedRoom::DeadlineAfter(Fiber& fiber, Duration timeout) const {
  return std::min(deadline_, fiber.now() + timeout);
}

}  // namespace lockstep::edge
