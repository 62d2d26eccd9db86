// The workload `service`: the job queue of examples/ as a typed lockstep::Service. It uses tables,
// timers, the outbox, waiting calls, versions, idempotency keys, JSON and reflection.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_SERVICE_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_SERVICE_WORKLOAD_H_

#include <memory>

#include "sim/cluster/workload.h"
#include "sim/world.h"

namespace lockstep::cli {

std::unique_ptr<sim::Workload> MakeServiceWorkload(sim::World& world);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_SERVICE_WORKLOAD_H_
