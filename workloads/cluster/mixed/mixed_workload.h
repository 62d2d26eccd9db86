// The workload `mixed`: clients use a subset of all features together, in one cluster and on shared
// keys. One reference model judges every log entry and every answer (ledger.h).
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_MIXED_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_MIXED_WORKLOAD_H_

#include <memory>

#include "sim/cluster/workload.h"
#include "sim/world.h"
#include "workloads/cluster/mixed/features.h"

namespace lockstep::mixed {

// `is_calm`: the profile injects no faults, so clients wait long for their answers. The world
// must outlive the workload. `is_traced`: see tracing.h.
std::unique_ptr<sim::Workload> MakeWorkload(sim::World& world, Features features, bool is_calm,
                                            bool is_traced = false);

template <Preset kPreset>
std::unique_ptr<sim::Workload> MakePreset(sim::World& world) {
  return MakeWorkload(world, Features::Draw(world.seed(), kPreset), /*is_calm=*/false);
}

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_MIXED_WORKLOAD_H_
