#include "docs-memory/query/work_budget.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"

namespace lockstep::docs {

void WorkBudget::Every(uint64_t interval, std::function<absl::Status(uint64_t steps)> observer) {
  interval_ = interval;
  observer_ = std::move(observer);
  observed_ = steps_;
  quiet_until_ = std::min(steps_max_, steps_ + interval_);
}

absl::Status WorkBudget::Observe() {
  if (steps_ > steps_max_) return Exhausted();
  quiet_until_ = std::min(steps_max_, steps_ + interval_);
  return observer_(steps_ - std::exchange(observed_, steps_));
}

absl::Status WorkBudget::Exhausted() const {
  return Error(ErrorCode::kQueryLimit, "", "",
               absl::StrCat("the query needs more than ", steps_max_,
                            " steps of work: filter earlier, use smaller arrays, or join by "
                            "localField and foreignField"));
}

}  // namespace lockstep::docs
