#include "docs-memory/query/work_budget.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"

namespace lockstep::docs {

absl::Status WorkBudget::Exhausted() const {
  return Error(ErrorCode::kQueryLimit, "", "",
               absl::StrCat("the query needs more than ", steps_max_,
                            " steps of work: filter earlier, use smaller arrays, or join by "
                            "localField and foreignField"));
}

}  // namespace lockstep::docs
