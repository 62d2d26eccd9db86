// A running node rehearses its own restart (docs/operations/doctor.md, "Would it come back?").
#ifndef LOCKSTEP_SERVER_RESTART_RUNNING_REHEARSAL_H_
#define LOCKSTEP_SERVER_RESTART_RUNNING_REHEARSAL_H_

#include <string>

#include "disk/data_directory.h"
#include "server/serve.h"

namespace lockstep::server {

// Does nothing without `plan.plan_again`. The directories outlive the node.
void AddRestartRehearsal(const ServePlan& plan, const std::string& service,
                         const disk::DataDirectory& held, replica::ShardDirectory& shards,
                         replica::NodeOptions& options);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_RESTART_RUNNING_REHEARSAL_H_
