// MemoryBudget: a number of bytes that fibers share, and wait for in the order of their arrival.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_MEMORY_BUDGET_H_
#define LOCKSTEP_FRAMEWORK_EDGE_MEMORY_BUDGET_H_

#include <cstddef>
#include <memory>

#include "framework/base/time.h"
#include "framework/edge/shared_count.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"

namespace lockstep::edge {

// What is acquired was there before; what is charged exists already and may go beyond the maximum,
// after which nothing is acquired until enough was released.
//
// Invariants:
//   1. used_bytes() is what was acquired or charged, and not released.
//   2. The first of those who wait does not fit.
// Outlives whoever waits.
class MemoryBudget final {
 public:
  // `pressure`, if there is one, is woken when somebody begins to wait.
  explicit MemoryBudget(size_t bytes_max, fiber::WaitQueue* pressure = nullptr)
      : bytes_max_(bytes_max), pressure_(pressure) {}
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;
  ~MemoryBudget();

  // Suspends until `bytes` fit (true) or until the deadline (false). Nothing (0 bytes) fits as long
  // as the maximum is not exceeded; more than the maximum fits when nothing is used.
  bool Acquire(Fiber& fiber, size_t bytes, MonoTime deadline);
  // Whether Acquire would return at once.
  bool IsAvailable(size_t bytes) const { return !has_waiters() && Fits(bytes); }
  void Charge(size_t bytes) { SetUsed(used_bytes_ + bytes); }
  void Release(size_t bytes);

  // Shares the maximum with the budgets of other threads: bytes_max() shrinks by what they use, but
  // not below `guaranteed_bytes`. Their releases wake no waiter here; Release(0) checks again.
  void Join(std::shared_ptr<SharedCount> pool, size_t guaranteed_bytes);
  size_t pool_bytes_max() const { return bytes_max_; }
  // What the other budgets of the pool use, each rounded down by at most 1/128 of the maximum.
  size_t others_bytes() const { return pool_ == nullptr ? 0 : pool_->value() - published_bytes_; }

  size_t bytes_max() const { return pool_ == nullptr ? bytes_max_ : PooledBytesMax(); }
  size_t used_bytes() const { return used_bytes_; }
  size_t free_bytes() const {
    const size_t max = bytes_max();
    return used_bytes_ < max ? max - used_bytes_ : 0;
  }
  bool has_waiters() const { return waiters_.linked(); }
  // By how much the first waiter does not fit; 0 if nobody waits.
  size_t missing_bytes() const;

 private:
  class Waiter;

  bool Fits(size_t bytes) const;
  void Grant();
  void SetUsed(size_t bytes) {
    used_bytes_ = bytes;
    if (pool_ != nullptr) Publish();
  }
  void Publish();
  size_t PooledBytesMax() const;

  size_t bytes_max_;
  size_t used_bytes_ = 0;
  fiber::ListLink waiters_;
  fiber::WaitQueue* pressure_;
  std::shared_ptr<SharedCount> pool_;
  size_t guaranteed_bytes_ = 0;
  size_t published_bytes_ = 0;  // in pool_
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_MEMORY_BUDGET_H_
