#include "framework/edge/memory_budget.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "framework/base/check.h"

namespace lockstep::edge {

// On the stack of the fiber that waits. Whoever is unwound lets the next one try.
class MemoryBudget::Waiter final : public fiber::ListLink {
 public:
  Waiter(MemoryBudget& budget, size_t bytes) : budget_(budget), bytes_(bytes) {
    InsertBefore(budget.waiters_);
    if (budget.pressure_ != nullptr) budget.pressure_->WakeAll();
  }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;
  ~Waiter() {
    if (is_kept_) return;
    Unlink();
    if (granted_.is_set()) {
      budget_.Release(bytes_);
    } else {
      budget_.Grant();
    }
  }

  bool Wait(Fiber& fiber, MonoTime deadline) {
    is_kept_ = granted_.Wait(fiber, deadline);
    return is_kept_;
  }
  void SetGranted() {
    Unlink();
    granted_.Set();
  }
  size_t bytes() const { return bytes_; }

 private:
  MemoryBudget& budget_;
  size_t bytes_;
  bool is_kept_ = false;  // the bytes are the caller's
  fiber::Event granted_;
};

MemoryBudget::~MemoryBudget() {
  CHECK(!has_waiters());
  CHECK_EQ(used_bytes_, 0u);
}

void MemoryBudget::Join(std::shared_ptr<SharedCount> pool, size_t guaranteed_bytes) {
  CHECK(pool_ == nullptr);
  pool_ = std::move(pool);
  guaranteed_bytes_ = std::min(std::max<size_t>(guaranteed_bytes, 1), bytes_max_);
  Publish();
}

// Rounding keeps small requests from writing to the shared cache line.
void MemoryBudget::Publish() {
  const size_t step = std::bit_floor(bytes_max_ / 128 | 1);
  const size_t rounded = used_bytes_ & ~(step - 1);
  if (rounded > published_bytes_) pool_->Add(rounded - published_bytes_);
  if (rounded < published_bytes_) pool_->Subtract(published_bytes_ - rounded);
  published_bytes_ = rounded;
}

size_t MemoryBudget::PooledBytesMax() const {
  return std::max(guaranteed_bytes_, bytes_max_ - std::min(bytes_max_, others_bytes()));
}

bool MemoryBudget::Fits(size_t bytes) const {
  const size_t max = bytes_max();
  return used_bytes_ <= max && std::min(bytes, max) <= max - used_bytes_;
}

bool MemoryBudget::Acquire(Fiber& fiber, size_t bytes, MonoTime deadline) {
  if (IsAvailable(bytes)) {
    Charge(bytes);
    return true;
  }
// gcc does not see that the waiter's destructor takes it off the list.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdangling-pointer"
  return Waiter(*this, bytes).Wait(fiber, deadline);
#pragma GCC diagnostic pop
}

void MemoryBudget::Release(size_t bytes) {
  CHECK_GE(used_bytes_, bytes);
  SetUsed(used_bytes_ - bytes);
  Grant();
}

void MemoryBudget::Grant() {
  while (has_waiters()) {
    Waiter& first = static_cast<Waiter&>(*waiters_.next);
    if (!Fits(first.bytes())) return;
    Charge(first.bytes());
    first.SetGranted();
  }
}

size_t MemoryBudget::missing_bytes() const {
  if (!has_waiters()) return 0;
  const size_t max = bytes_max();
  const size_t wanted = std::min(static_cast<const Waiter&>(*waiters_.next).bytes(), max);
  // The waiter may fit by now if the budget is pooled.
  return used_bytes_ + wanted > max ? used_bytes_ + wanted - max : 1;
}

}  // namespace lockstep::edge
