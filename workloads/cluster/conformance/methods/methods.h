// The workload `kv-methods`: the methods, flags and operator commands of `lockstep serve`.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_METHODS_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_METHODS_H_

#include "workloads/cluster/conformance/methods/served_cluster.h"

namespace lockstep::mixed {

// A seed runs one of the scripts below.
sim::RunResult RunKvMethods(uint64_t seed, sim::Draws& steps);

// Each is in the source file of its name.
void RunAnyMethod(ServedCluster& cluster);
void RunAnyFlags(ServedCluster& cluster);
void RunAdminCommands(ServedCluster& cluster);
void RunFailingCalls(ServedCluster& cluster);
void RunHoldCommands(ServedCluster& cluster);
void RunLayoutCommands(ServedCluster& cluster);
void RunUndoCommands(ServedCluster& cluster);
void RunEtcdSwitch(ServedCluster& cluster);
void RunStandbySwitch(ServedCluster& cluster);
void RunRepairCommands(ServedCluster& cluster);
void RunRepairAfterSecondLoss(ServedCluster& cluster);  // in repair_commands.cc
void RunHoldsWithoutSpace(ServedCluster& cluster);      // in hold_commands.cc
void RunGarbledAnswers(ServedCluster& cluster);         // in faulty_machines.cc
void RunDivergence(ServedCluster& cluster);             // in faulty_machines.cc

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_METHODS_METHODS_H_
