#include "framework/edge/grpc/budgeted_room.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "framework/edge/grpc/response_overflow.h"

namespace lockstep::edge {

bool BudgetedRoom::Reserve(Fiber& fiber, size_t bytes) {
  Restart(ResponseLane::kReads);
  if (bytes <= kSmallResponseBytes / 4 && AreReadsWaiting(bytes))
    return OvertakeReads(fiber, bytes);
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
  Restart(ResponseLane::kReads);
  if (!ReserveOrLeaseSmall(fiber, limits::kResponseRoomBytes)) return 0;
  return lease_.budget() == nullptr ? limits::kResponseRoomBytes : kSmallResponseBytes;
}

size_t BudgetedRoom::ReserveForLookup(Fiber& fiber) {
  if (!AreReadsWaiting(limits::kResponseRoomBytes)) return ReserveAvailable(fiber);
  return OvertakeReads(fiber, kSmallResponseBytes) ? kSmallResponseBytes : 0;
}

bool BudgetedRoom::AreReadsWaiting(size_t bytes) const {
  return !budget_.queue_.IsAvailable(bytes);
}

bool BudgetedRoom::OvertakeReads(Fiber& fiber, size_t bytes) {
  Restart(ResponseLane::kLookups);
  const MonoTime deadline = DeadlineAfter(fiber, options_.room_timeout);
  if (!lanes_.lookups_.budget.Acquire(fiber, bytes, deadline)) return false;
  queue_ = MemoryLease(lanes_.lookups_.budget, bytes);
  return Lease(fiber, budget_.server_.small, budget_.small_turn_, bytes, deadline);
}

size_t BudgetedRoom::ReserveForWrite(Fiber& fiber, size_t bytes) {
  if (bytes == 0) return ReserveUnsized(fiber);
  Restart(ResponseLane::kWrites);
  // This waits only for the client itself, which is cut off if it stalls.
  if (!lanes_.writes_.budget.Acquire(fiber, bytes, deadline_)) return 0;
  queue_ = MemoryLease(lanes_.writes_.budget, bytes);
  GrpcBudget& server = budget_.server_;
  const bool is_small = bytes <= kSmallResponseBytes && !server.large.IsAvailable(bytes);
  const MonoTime deadline = DeadlineAfter(fiber, options_.stall_timeout + options_.room_timeout);
  MemoryBudget& from = is_small ? server.small : server.large;
  return Lease(fiber, from, lanes_.write_turn_, bytes, deadline) ? bytes : 0;
}

// The response may always take the place of the call's fiber, which the request budget pays for.
size_t BudgetedRoom::ReserveUnsized(Fiber& fiber) {
  Restart(ResponseLane::kUnsizedWrites);
  if (!lanes_.unsized_.budget.Acquire(fiber, 0, deadline_)) return 0;
  GrpcBudget& server = budget_.server_;
  if (!server.responses.IsAvailable(0) || !server.overflow.IsAvailable(0)) {
    // The empty lease grows with the response, which stops many clients that read nothing.
    const MonoTime deadline = DeadlineAfter(fiber, options_.room_timeout);
    return Lease(fiber, server.small, budget_.small_turn_, 0, deadline) ? kRunningCallBytes : 0;
  }
  // Writes borrow only the first quarter of that budget. Their shares shrink with their number.
  MemoryBudget& large = server.large;
  const size_t pool = large.pool_bytes_max() / 4;
  const size_t used = large.has_waiters() ? pool : large.used_bytes() + large.others_bytes();
  const size_t spare =
      std::min({pool - std::min(pool, used), pool / 4 / (server.unsized_writes + 4),
                options_.queued_bytes_max / (lanes_.unsized_writes_ + 4)});
  ++server.unsized_writes;
  ++lanes_.unsized_writes_;
  large.Charge(spare);
  spare_ = MemoryLease(large, spare);
  return kRunningCallBytes + spare;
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

void BudgetedRoom::HoldForStream(size_t bytes) {
  queue_ = MemoryLease(lanes_.streams_.budget, 0);
  queue_.Resize(bytes);
  lease_ = MemoryLease(budget_.server_.streamed, 0);
  lease_.Resize(bytes);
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
  if (spare_.budget() == nullptr) return;
  spare_ = {};
  --budget_.server_.unsized_writes;
  --lanes_.unsized_writes_;
}

void BudgetedRoom::Restart(ResponseLane lane) {
  Unreserve();
  lease_ = {};
  lane_ = lane;
}

GrpcStatus BudgetedRoom::Busy() const {
  return {GrpcCode::kResourceExhausted, options_.limits.busy_text};
}

MonoTime BudgetedRoom::DeadlineAfter(Fiber& fiber, Duration timeout) const {
  return std::min(deadline_, fiber.now() + timeout);
}

}  // namespace lockstep::edge
