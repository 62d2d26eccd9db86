// Renumbering: short revisions for a snapshot's long ones (kv/state/mvcc/revision_gap.h).
#ifndef LOCKSTEP_KV_BACKUP_RENUMBERING_H_
#define LOCKSTEP_KV_BACKUP_RENUMBERING_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/backup/etcd_snapshot.h"

namespace lockstep::kv {

// Keeps short revisions, and the order of all. By default it changes none.
class Renumbering final {
 public:
  // Reads all rows, and takes 16 bytes for each. Suspends.
  static absl::StatusOr<Renumbering> Of(Fiber& fiber, EtcdSnapshot& snapshot,
                                        const EtcdFacts& facts);

  // REQUIRES: the snapshot has the revision.
  int64_t operator()(int64_t revision) const;
  bool changes_any() const { return !long_.empty(); }

 private:
  int64_t last_short_ = 1;
  std::vector<int64_t> long_;  // sorted
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_BACKUP_RENUMBERING_H_
