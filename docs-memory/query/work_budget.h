// WorkBudget: bounds the processor time of a query without reading a clock.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_WORK_BUDGET_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_WORK_BUDGET_H_

#include <cstddef>
#include <cstdint>
#include <functional>

#include "absl/status/status.h"

namespace lockstep::docs {

// Counts steps. A step is one operator applied to one value, or 64 bytes read or copied.
class WorkBudget final {
 public:
  static constexpr size_t kBytesPerStep = 64;

  explicit WorkBudget(uint64_t steps_max) : steps_max_(steps_max), quiet_until_(steps_max) {}

  // Makes Charge call `observer` once more than `interval` steps have passed, with their number,
  // and return its error. The observer may suspend the fiber that charges.
  void Every(uint64_t interval, std::function<absl::Status(uint64_t steps)> observer);

  // Both return E_QUERY_LIMIT once the budget is spent.
  absl::Status Charge(uint64_t steps) {
    steps_ += steps;
    return steps_ <= quiet_until_ ? absl::OkStatus() : Observe();
  }
  absl::Status ChargeBytes(size_t bytes) { return Charge(1 + bytes / kBytesPerStep); }

 private:
  absl::Status Observe();
  absl::Status Exhausted() const;

  uint64_t steps_max_;
  uint64_t steps_ = 0;
  uint64_t quiet_until_;  // up to here, Charge only counts
  uint64_t interval_ = 0;
  uint64_t observed_ = 0;
  std::function<absl::Status(uint64_t)> observer_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_WORK_BUDGET_H_
