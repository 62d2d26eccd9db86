// The revisions that a restored keyspace skips.
//
// Two restores of one backup start at the same revision, and would then give the same numbers to
// different changes. So the first change after a restore takes its revision from the clock. A
// client that names a skipped revision knows it from an earlier cluster, and gets "compacted".
#ifndef LOCKSTEP_KV_STATE_MVCC_REVISION_GAP_H_
#define LOCKSTEP_KV_STATE_MVCC_REVISION_GAP_H_

#include <algorithm>
#include <cstdint>

#include "framework/base/time.h"

namespace lockstep::kv {

struct RevisionGap final {
  // The restored revision. 0: there is no gap.
  int64_t start = 0;
  // The revision before the first change; its state is that of `start`. 0 until the new cluster
  // applies its first command, whose time all members agree on.
  int64_t end = 0;

  bool is_open() const { return start > 0 && end == 0; }
  // No cluster makes a revision every microsecond, and the result fits a double until 2255.
  void Close(WallTime now) { end = std::max(start, now.ns / 1000); }

  bool Contains(int64_t revision) const { return start < revision && revision < end; }
  // Whether a watch that wants `next` and later revisions has seen a skipped one.
  bool CancelsWatch(int64_t next) const { return Contains(next) && Contains(next - 1); }
  // The revision of the change that follows `revision`.
  int64_t Successor(int64_t revision) const { return std::max(revision, end) + 1; }

  bool operator==(const RevisionGap&) const = default;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_REVISION_GAP_H_
