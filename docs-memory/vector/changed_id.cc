#include "docs-memory/vector/changed_id.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

absl::StatusOr<std::optional<std::string>> ChangedId(Fiber& fiber, const ReadState& state,
                                                     uint32_t collection, Sequence sequence) {
  ASSIGN_OR_RETURN(const auto row,
                   state.view->Get(fiber, machine::Column::kHistory, OplogKey(sequence)));
  if (!row)
    return absl::DataLossError(absl::StrCat("documents: sequence ", sequence, " has no row"));
  ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(*row));
  const bool is_version = mutation.of_document() || mutation.op == MutationOp::kTrimmed;
  if (!is_version || mutation.collection != collection) return std::optional<std::string>();
  return KeyOf(mutation.id);
}

}  // namespace lockstep::docs
