// The simulated store of a node whose data directory may be encrypted.
#ifndef LOCKSTEP_SIM_CLUSTER_SEALED_STORE_H_
#define LOCKSTEP_SIM_CLUSTER_SEALED_STORE_H_

#include "framework/node/node_options.h"
#include "sim/sim_node.h"

namespace lockstep::sim {

// Sets `open_store`, `store_reader` and `store_name`. The stores use `options.log.cipher`, which
// may be null.
void UseSealedRocks(SimNode& node, replica::NodeOptions& options);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_SEALED_STORE_H_
