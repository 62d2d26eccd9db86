// `lockstep serve --force-new-cluster`.
#ifndef LOCKSTEP_SERVER_SERVE_FORCE_H_
#define LOCKSTEP_SERVER_SERVE_FORCE_H_

#include "absl/status/status.h"
#include "server/config/serve_plan.h"

namespace lockstep::server {

// Makes the member in the plan's locked data directory a cluster of its own, unless that is not
// needed. Errors as MayForceNewCluster and replica::ForceNewCluster. Blocks.
absl::Status ForceNewClusterBlocking(const ServePlan& plan, const replica::NodeOptions& options,
                                     runtime::Trace& trace);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_SERVE_FORCE_H_
