#include "kv/backup/leftovers.h"

#include <algorithm>
#include <string>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/state/mvcc/compaction.h"
#include "kv/state/mvcc/key_codec.h"

namespace lockstep::kv {
namespace {

constexpr limits::Tunable<size_t> kReadBytes{"kv.leftovers_page_bytes", size_t{256} * 1024, 1,
                                             1024};
constexpr size_t kLeftoversMax = 1 << 20;

}  // namespace

absl::Status VisitChanges(Fiber& fiber, const machine::StoreView& view, Revision from, int64_t end,
                          absl::FunctionRef<absl::Status(Revision, const Change&)> visit) {
  std::string next = RevisionKey(from);
  const std::string stop = RevisionKey({end, 0});
  for (;;) {
    ASSIGN_OR_RETURN(const std::vector<machine::Row> rows,
                     view.ReadRows(fiber, machine::Column::kIndex, next, kReadBytes()));
    for (const machine::Row& row : rows) {
      if (row.key >= stop) return absl::OkStatus();
      ASSIGN_OR_RETURN(const Revision at, DecodeRevisionKey(row.key));
      ASSIGN_OR_RETURN(const Change change, DecodeChange(row.value, at));
      RETURN_IF_ERROR(visit(at, change));
    }
    if (rows.empty()) return absl::OkStatus();
    next = rows.back().key + '\0';
  }
}

absl::Status Leftovers::Load(Fiber& fiber, const machine::StoreView& view, const Head& head) {
  revisions_.clear();
  if (head.compacted <= 0) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Revision swept, SweepPosition(fiber, view));
  RETURN_IF_ERROR(
      VisitChanges(fiber, view, swept, head.compacted + 1, [&](Revision at, const Change& change) {
        if (revisions_.size() >= kLeftoversMax) return absl::OkStatus();
        if (change.previous) revisions_.push_back(*change.previous);
        // (The one at the compacted revision may still be watched.)
        if (change.is_tombstone && at.main < head.compacted) {
          revisions_.push_back(at);
        }
        return absl::OkStatus();
      }));
  std::sort(revisions_.begin(), revisions_.end());
  return absl::OkStatus();
}

bool Leftovers::Has(Revision revision) const {
  return std::binary_search(revisions_.begin(), revisions_.end(), revision);
}

}  // namespace lockstep::kv
