// The module that serves the callbacks of NodeOptions and GroupOptions, for released programs.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MODULES_CALLBACK_ADAPTER_H_
#define LOCKSTEP_FRAMEWORK_NODE_MODULES_CALLBACK_ADAPTER_H_

#include "framework/node/node_options.h"
#include "lockstep/module.h"

namespace lockstep::replica {

// Start it last: `add_services` adds guards too, and expects the other methods to be there.
// Borrows the options. `node` is null for a further group.
void StartCallbackAdapter(const ModuleHost& host, const GroupOptions& group,
                          const NodeOptions* node);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MODULES_CALLBACK_ADAPTER_H_
