// Raises the state machine version of a service that was released before protocol 7.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MACHINE_UPGRADE_H_
#define LOCKSTEP_FRAMEWORK_NODE_MACHINE_UPGRADE_H_

#include "framework/node/node_options.h"

namespace lockstep::replica {

// Programs before protocol 7 know no state machine versions, and may be members even of a new
// cluster. So a group begins at version 1, and its leader raises that to 2 once `options.group` has
// agreed on protocol 7, which excludes them. Extends `options.upkeep`, which may run for any group.
void AddFirstMachineUpgrade(NodeOptions& options);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MACHINE_UPGRADE_H_
