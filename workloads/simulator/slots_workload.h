// The workload `slots`: a typed service in several slots, with principals, inboxes, indexes, a
// conversion, streams, dated timers, and ordered outside calls that have answers.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_SLOTS_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_SLOTS_WORKLOAD_H_

#include <memory>

#include "sim/cluster/workload.h"
#include "sim/world.h"

namespace lockstep::cli {

std::unique_ptr<sim::Workload> MakeSlotsWorkload(sim::World& world);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_SLOTS_WORKLOAD_H_
