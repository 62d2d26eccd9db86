// Agent memory in a simulated universe: two stores that write and one that only syncs, a hub of
// three nodes, power losses and clock steps.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_UNIVERSE_H_

#include <cstdint>
#include <string>

namespace lockstep::docs {

struct MemoryUniverseReport final {
  std::string failure;  // empty: no violation
  uint64_t acknowledged = 0;
  uint64_t power_losses = 0;
  std::string answers;  // of every store, after sync
};

// After each restart, a store has its acknowledged memories and their links are whole. After sync
// this holds in every store, no use is lost, no result is out of scope, and all stores have the
// same ranking inputs and results.
MemoryUniverseReport RunMemoryUniverse(uint64_t seed);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_MEMORY_UNIVERSE_H_
