// Head: how far the key-value store has come. One row, written by every change: revision:8
// compacted:8, and lease time:8 as soon as there was a lease; little-endian. A restored store
// has all three, and gap start:8 gap end:8. A store whose revisions have times has all five, and
// time_ms:8 timed_from:8.
#ifndef LOCKSTEP_KV_STATE_MVCC_HEAD_H_
#define LOCKSTEP_KV_STATE_MVCC_HEAD_H_

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"
#include "kv/state/mvcc/revision.h"
#include "kv/state/mvcc/revision_gap.h"

namespace lockstep::kv {

// The lease time of a store that never had a lease.
inline constexpr int64_t kNeverLeased = -1;

// Invariant: compacted <= revision.
struct Head final {
  // Of the newest change.
  int64_t revision = kFirstRevision;
  // States before this revision can no longer be read.
  int64_t compacted = kNeverCompacted;
  // In milliseconds: leases.h.
  int64_t lease_time = kNeverLeased;
  RevisionGap gap{};
  // Of the newest change, since 1970. 0: it has no time (revision_times.h).
  int64_t time_ms = 0;
  // From this revision on, all changes have times, and those never go back. 0 without `time_ms`.
  int64_t timed_from = 0;

  // Whether the state at a past revision can no longer be read.
  bool IsCompacted(int64_t past) const { return past < compacted || gap.Contains(past); }
  bool operator==(const Head&) const = default;
};

// A store without the row was never written to.
absl::StatusOr<Head> ReadHead(Fiber& fiber, const machine::StoreView& view);
void WriteHead(const Head& head, machine::StoreTransaction& store);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_HEAD_H_
