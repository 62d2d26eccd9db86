// Processes that share a store in a simulated universe. They are killed, exit and stall, and the
// power fails.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_UNIVERSE_H_

#include <cstdint>
#include <string>

#include "workloads/documents/share_workload.h"

namespace lockstep::docs {

struct ShareReport final {
  std::string failure;  // empty: all is well
  ShareCounts counts;
  uint64_t hosts = 0;  // processes that took the lock
  uint64_t hash = 0;   // of everything that happened
};

ShareReport RunShareUniverse(uint64_t seed);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_SHARE_UNIVERSE_H_
