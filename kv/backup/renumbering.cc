#include "kv/backup/renumbering.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "kv/backup/revision_bump.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/mvcc/revision_gap.h"

namespace lockstep::kv {

absl::StatusOr<Renumbering> Renumbering::Of(Fiber& fiber, EtcdSnapshot& snapshot,
                                            const EtcdFacts& facts) {
  Renumbering result;
  const auto note = [&](int64_t revision) {
    if (revision >= kFirstLongRevision) {
      result.long_.push_back(revision);
    } else {
      result.last_short_ = std::max(result.last_short_, revision);
    }
  };
  note(facts.compacted);
  RETURN_IF_ERROR(
      snapshot.VisitRows(fiber, [&](const EtcdRowPlace& place, const mvccpb::KeyValue& row) {
        note(place.revision.main);
        note(row.create_revision());
        return absl::OkStatus();
      }));
  std::ranges::sort(result.long_);
  return result;
}

int64_t Renumbering::operator()(int64_t revision) const {
  if (revision < kFirstLongRevision || long_.empty()) return revision;
  // Clients may remember short revisions that no row has any more.
  return last_short_ + kDefaultRevisionBump +
         (std::ranges::lower_bound(long_, revision) - long_.begin());
}

}  // namespace lockstep::kv
