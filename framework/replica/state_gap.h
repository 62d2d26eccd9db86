// A gap between a state and its log: the log starts after an entry that the state lacks.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_STATE_GAP_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_STATE_GAP_H_

#include <vector>

#include "absl/status/status.h"
#include "framework/machine/ordered_store.h"
#include "framework/raft/types.h"
#include "framework/replica/replica_ids.h"
#include "framework/replica/snapshot_store.h"

namespace lockstep::replica {

// The log of one replica. Borrows its parts.
struct ReplicaLog final {
  GroupId group;
  ReplicaId self;
  const raft::SnapshotMeta& start;
  const std::vector<raft::Entry>& entries;
};

// DATA_LOSS: there is a gap after `applied`, and no other voter that could fill it.
absl::Status CheckVotersFillGap(const ReplicaLog& log, raft::Index applied);

// The same for the state in `rows`, whose gap a staged snapshot may also fill. Changes nothing, and
// suspends.
absl::Status CheckGapCanBeFilled(Fiber& fiber, const ReplicaLog& log, machine::GroupStore& rows,
                                 SnapshotStore& snapshots);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_STATE_GAP_H_
