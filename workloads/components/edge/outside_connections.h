// The second half of the trial of outside routes.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_OUTSIDE_CONNECTIONS_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_OUTSIDE_CONNECTIONS_H_

#include "workloads/components/trial.h"

namespace lockstep::components {

void TryOutsideConnections(const Setup& setup);

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_EDGE_OUTSIDE_CONNECTIONS_H_
