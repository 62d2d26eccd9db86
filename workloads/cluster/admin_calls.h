// What both workloads do as the operator of a simulated cluster.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_ADMIN_CALLS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_ADMIN_CALLS_H_

#include <string>

#include "framework/node/node_options.h"
#include "kv/cluster/system_node.h"
#include "sim/cluster/workload.h"

namespace lockstep::system {

// Turns on the oracle "departure" for the main group and the system group.
void WatchDepartures(const replica::NodeOptions& options);

// A node as `lockstep serve` has it, in a cluster whose members all speak the newest protocol.
void ConfigureSimulatedNode(replica::NodeOptions& options, const SystemOptions& system);

// Calls the method of the service Admin at node after node, until it is done or was done before.
// False: the universe had other plans first. Suspends.
bool InsistOnAdmin(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan,
                   const std::string& method, const std::string& request);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_ADMIN_CALLS_H_
