// Warns in `lockstep doctor` before a member runs out of inodes or memory, and of data that is only
// in memory.
#ifndef LOCKSTEP_SERVER_PROCESS_HOST_LIMITS_H_
#define LOCKSTEP_SERVER_PROCESS_HOST_LIMITS_H_

#include "server/serve.h"

namespace lockstep::server {

// The checks ask the real host, so they are not part of NodeOptionsOf, which a simulation runs.
void AddHostLimitChecks(const ServePlan& plan, replica::NodeOptions& options);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_HOST_LIMITS_H_
