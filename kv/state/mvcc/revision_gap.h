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

// Lua clients print numbers with 14 digits, so they round revisions from here on.
inline constexpr int64_t kFirstLongRevision = 100'000'000'000'000;

struct RevisionGap final {
  // Values of `end` until the new cluster applies its first command, whose time all members agree
  // on. The second makes long revisions, and is all that programs before protocol 8 know.
  static constexpr int64_t kOpen = -1;
  static constexpr int64_t kOpenToMicroseconds = 0;

  // The restored revision. 0: there is no gap.
  int64_t start = 0;
  // The revision before the first change; its state is that of `start`.
  int64_t end = 0;

  bool is_open() const { return start > 0 && end <= 0; }
  void Close(WallTime now);

  bool Contains(int64_t revision) const { return start < revision && revision < end; }
  // Whether a watch that wants `next` and later revisions has seen one of another history.
  bool CancelsWatch(int64_t next, int64_t newest) const;
  // The revision of the change that follows `revision`.
  int64_t Successor(int64_t revision) const { return std::max(revision, end) + 1; }

  bool operator==(const RevisionGap&) const = default;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_REVISION_GAP_H_
