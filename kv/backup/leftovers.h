// Leftovers: versions that are stored although a compaction has passed them.
//
// The sweep comes some time after the compaction, and leaves what the change at the compacted
// revision itself has replaced. etcd has none of that: its HashKV would tell.
#ifndef LOCKSTEP_KV_BACKUP_LEFTOVERS_H_
#define LOCKSTEP_KV_BACKUP_LEFTOVERS_H_

#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/revision.h"

namespace lockstep::kv {

// Visits the changes from `from` on and before the revision `end`, in their order. Their bytes are
// valid during the call, which may suspend. Suspends.
absl::Status VisitChanges(Fiber& fiber, const machine::StoreView& view, Revision from, int64_t end,
                          absl::FunctionRef<absl::Status(Revision, const Change&)> visit);

// A value.
class Leftovers final {
 public:
  // Reads what the sweep has not passed. Of more than a million it knows some: the others are
  // harmless, and go with the next compaction. Suspends.
  absl::Status Load(Fiber& fiber, const machine::StoreView& view, const Head& head);
  bool Has(Revision revision) const;

 private:
  std::vector<Revision> revisions_;  // sorted
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_BACKUP_LEFTOVERS_H_
