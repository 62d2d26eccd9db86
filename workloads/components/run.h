// The workload `components`.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_RUN_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_RUN_H_

#include "sim/cluster/run.h"

namespace lockstep::components {

// Runs one of the trials of trials.h, which the seed chooses.
sim::RunOptions ComponentsRun(uint64_t seed);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_RUN_H_
