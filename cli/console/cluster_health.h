// The health model, over the console's connections.
#ifndef LOCKSTEP_CLI_CONSOLE_CLUSTER_HEALTH_H_
#define LOCKSTEP_CLI_CONSOLE_CLUSTER_HEALTH_H_

#include <string>

#include "cli/console/cluster.h"

namespace lockstep::console {

// The document of `lockstep doctor -w json`, as far as the cluster's user may see it. Suspends.
std::string AssessCluster(Fiber& fiber, Cluster& cluster);

}  // namespace lockstep::console

#endif  // LOCKSTEP_CLI_CONSOLE_CLUSTER_HEALTH_H_
