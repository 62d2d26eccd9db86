// WorkBudget: bounds the processor time of a query without reading a clock.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_WORK_BUDGET_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_WORK_BUDGET_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"

namespace lockstep::docs {

// Counts steps. A step is one operator applied to one value, or 64 bytes read or copied.
class WorkBudget final {
 public:
  static constexpr size_t kBytesPerStep = 64;

  explicit WorkBudget(uint64_t steps_max) : steps_max_(steps_max) {}

  // Both return E_QUERY_LIMIT once the budget is spent.
  absl::Status Charge(uint64_t steps) {
    steps_ += steps;
    return steps_ <= steps_max_ ? absl::OkStatus() : Exhausted();
  }
  absl::Status ChargeBytes(size_t bytes) { return Charge(1 + bytes / kBytesPerStep); }

 private:
  absl::Status Exhausted() const;

  uint64_t steps_max_;
  uint64_t steps_ = 0;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_WORK_BUDGET_H_
