// MemoryLease: a share of a MemoryBudget.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_MEMORY_LEASE_H_
#define LOCKSTEP_FRAMEWORK_EDGE_MEMORY_LEASE_H_

#include <cstddef>
#include <utility>

#include "framework/edge/memory_budget.h"

namespace lockstep::edge {

// Bytes of a budget, which are released with this object. The budget outlives it.
class MemoryLease final {
 public:
  MemoryLease() = default;
  // Takes over bytes that were acquired or charged.
  MemoryLease(MemoryBudget& budget, size_t bytes) : budget_(&budget), bytes_(bytes) {}
  MemoryLease(MemoryLease&& other) noexcept
      : budget_(std::exchange(other.budget_, nullptr)), bytes_(std::exchange(other.bytes_, 0)) {}
  MemoryLease& operator=(MemoryLease other) noexcept {
    std::swap(budget_, other.budget_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }
  ~MemoryLease() {
    if (budget_ != nullptr) budget_->Release(bytes_);
  }

  // Null for an empty lease.
  const MemoryBudget* budget() const { return budget_; }
  // Does not wait, and may exceed the budget. An empty lease stays empty.
  void Resize(size_t bytes) {
    if (budget_ == nullptr || bytes == bytes_) return;
    budget_->Charge(bytes);
    budget_->Release(std::exchange(bytes_, bytes));
  }

 private:
  MemoryBudget* budget_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_MEMORY_LEASE_H_
