// What the gateway of one node has done since it started, for /metrics.
#ifndef LOCKSTEP_KV_PARTITIONS_COUNTS_H_
#define LOCKSTEP_KV_PARTITIONS_COUNTS_H_

#include <cstdint>

namespace lockstep::ranges {

struct GatewayCounts final {
  uint64_t reads = 0;
  uint64_t commits_in_one = 0;  // partition
  uint64_t commits_in_several = 0;
  uint64_t conflicts = 0;
  uint64_t unknown_outcomes = 0;
  uint64_t lock_waits = 0;
  uint64_t settled_committed = 0;  // transactions of others that this node has ended
  uint64_t settled_aborted = 0;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_COUNTS_H_
