// Runs a workload on one simulated store whose power fails again and again.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_WORKLOAD_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_WORKLOAD_UNIVERSE_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "docs-memory/store/collection.h"
#include "sim/sim_node.h"
#include "sim/world.h"
#include "workloads/documents/universe.h"

namespace lockstep::docs {

// The default faults without errors of the medium, which end a store.
sim::FaultProfile PowerLossProfile();

// Sets the wall clock between an hour and two years ahead or behind, or corrects it.
void SetClockWrong(sim::SimNode& node, base::SequentialRandom& random);

// Survives the power losses. A status that is not OK fails the universe. The calls may suspend, and
// do not return if the power fails meanwhile.
class StoreWorkload {
 public:
  virtual ~StoreWorkload() = default;
  // Called after each opening of the store, before any turn.
  virtual absl::Status Recover(Fiber& fiber, Store& store) = 0;
  // One action of one client. Clients run concurrently.
  virtual absl::Status TakeTurn(Fiber& fiber, Store& store, int client) = 0;
  // How many comparisons the oracle has made.
  virtual uint64_t checks() const = 0;
};

// Fills `failure`, `checks`, `mistakes` and `hash` of the report.
UniverseReport RunWorkloadUniverse(const UniverseOptions& options, StoreWorkload& workload);

// All results of a find in this state.
absl::StatusOr<std::vector<StoredDocument>> FindAllIn(Fiber& fiber, ReadStateRef state,
                                                      std::string_view collection,
                                                      const Document& filter = {},
                                                      const FindOptions& options = {},
                                                      int64_t now_ms = 0);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_WORKLOAD_UNIVERSE_H_
