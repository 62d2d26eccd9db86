#include "kv/state/mvcc/revision_gap.h"

#include <algorithm>

namespace lockstep::kv {
namespace {

// Replicas must agree on these. The clock counts 50,000 revisions a second from 2025, which is more
// than a keyspace averages. It wraps in 2082, so no wrong clock makes long revisions.
constexpr int64_t kRevisionTickNs = 20'000;
constexpr int64_t kTicksUntil2025 = int64_t{1'735'689'600} * 50'000;
constexpr int64_t kRevisionTicksMax = kFirstLongRevision / 10 * 9;
constexpr int64_t kRevisionLap = 1'000'000'000;

}  // namespace

void RevisionGap::Close(WallTime now) {
  const int64_t microseconds = now.ns / 1000;
  if (end == kOpenToMicroseconds) {
    end = std::max(start, microseconds);
    return;
  }
  end = start >= kFirstLongRevision
            ? microseconds
            : (now.ns / kRevisionTickNs - kTicksUntil2025) % kRevisionTicksMax;
  // The revision is ahead of the clock. Whole laps keep two restores as far apart as their times.
  if (end < start) end += ((start - end) / kRevisionLap + 1) * kRevisionLap;
}

bool RevisionGap::CancelsWatch(int64_t next, int64_t newest) const {
  // Such a revision comes from a restore to microseconds, and this history will never reach it.
  if (end > 0 && std::max(end, newest) < kFirstLongRevision && next >= 10 * kFirstLongRevision)
    return true;
  return Contains(next) && Contains(next - 1);
}

}  // namespace lockstep::kv
