#include "kv/backup/revision_bump.h"

#include <limits>

#include "framework/base/status_macros.h"
#include "kv/state/mvcc/head.h"

namespace lockstep::kv {

absl::Status BumpRevision(Fiber& fiber, machine::StoreTransaction& store, int64_t bump) {
  if (bump == 0) return absl::OkStatus();
  ASSIGN_OR_RETURN(Head head, ReadHead(fiber, store));
  if (bump < 0 || bump > std::numeric_limits<int64_t>::max() / 2 - head.revision) {
    return absl::OutOfRangeError("the revision would overflow; use a smaller --bump-revision");
  }
  head.revision += bump;
  head.compacted = head.revision;
  head.gap = {};
  WriteHead(head, store);
  return absl::OkStatus();
}

absl::Status OpenRevisionGap(Fiber& fiber, machine::StoreTransaction& store) {
  ASSIGN_OR_RETURN(Head head, ReadHead(fiber, store));
  head.gap = {.start = head.revision, .end = RevisionGap::kOpen};
  WriteHead(head, store);
  return absl::OkStatus();
}

}  // namespace lockstep::kv
