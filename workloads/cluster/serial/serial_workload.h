// The workload `serial`: one client uses the partitions and the admin API, and injects each fault
// itself. So every answer, error, metric and delay can be predicted, which concurrent clients under
// random faults cannot do. Each run begins with the episodes of workloads/cluster/partition.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_SERIAL_WORKLOAD_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_SERIAL_WORKLOAD_H_

#include "sim/cluster/run.h"

namespace lockstep::serial {

// Replaces the workload, the fault profile and the shape of the cluster.
void Configure(sim::RunOptions& options);

}  // namespace lockstep::serial

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_SERIAL_SERIAL_WORKLOAD_H_
