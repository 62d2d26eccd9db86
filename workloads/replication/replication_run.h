// The workload `replication`: each seed runs one part of the framework against a plain model.
#ifndef LOCKSTEP_WORKLOADS_REPLICATION_REPLICATION_RUN_H_
#define LOCKSTEP_WORKLOADS_REPLICATION_REPLICATION_RUN_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::replication {

sim::RunResult RunReplication(uint64_t seed, sim::Draws& steps);

}  // namespace lockstep::replication

#endif  // LOCKSTEP_WORKLOADS_REPLICATION_REPLICATION_RUN_H_
