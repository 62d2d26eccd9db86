// The workloads `kv-machine` and `kv-api` (docs/simulation.md). A script decides when each request
// and fault happens, so the oracles judge every answer, errors included.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_CONFORMANCE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_CONFORMANCE_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::mixed {

// `steps` decides which scripts and steps run, so that a replay can leave some out.
sim::RunResult RunKvMachine(uint64_t seed, sim::Draws& steps);
sim::RunResult RunKvApi(uint64_t seed, sim::Draws& steps);

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_CONFORMANCE_H_
