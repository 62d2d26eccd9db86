// The workload `log`: a series of the brief runs of workloads/log.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_LOG_RUN_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_LOG_RUN_H_

#include <cstdint>

#include "sim/cluster/run.h"
#include "sim/draws.h"

namespace lockstep::cli {

// Each run is one decision of `steps`, so a failure shrinks to a single run.
sim::RunResult RunLogs(uint64_t seed, sim::Draws& steps);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_LOG_RUN_H_
