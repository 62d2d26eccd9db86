// A run without a Raft cluster: a scenario's hosts under the Nemesis, and its clients.
#ifndef LOCKSTEP_SIM_SCENARIO_PROTOCOL_RUN_H_
#define LOCKSTEP_SIM_SCENARIO_PROTOCOL_RUN_H_

#include "sim/cluster/run.h"
#include "sim/scenario/script.h"

namespace lockstep::sim {

// Runs `workload.RunClient` on each client. A failure is reported to the script.
void RunProtocol(World& world, const RunOptions& options, Script& script, Workload& workload);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_PROTOCOL_RUN_H_
