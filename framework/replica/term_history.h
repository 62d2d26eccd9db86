// The term history: replicated rows that say where the latest terms began in the log.
//
// Snapshots carry them, so a member can compare its log with entries that the leader has dropped.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_TERM_HISTORY_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_TERM_HISTORY_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "framework/raft/conflict.h"
#include "framework/replica/snapshot_store.h"

namespace lockstep::replica {

inline constexpr uint32_t kTermHistoryVersion = 9;  // of the peer protocol

// `first` is the first entry of its term, and follows one of the term `before`.
void RecordTermStart(const raft::Entry& first, raft::Term before, machine::StoreTransaction& store);

// The entries on both sides of each change of term that a staged snapshot records, in log order.
absl::StatusOr<std::vector<raft::EntryId>> ReadTermHistory(Fiber& fiber, SnapshotStore& staged,
                                                           const wire::SnapshotBegin& begin);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_TERM_HISTORY_H_
