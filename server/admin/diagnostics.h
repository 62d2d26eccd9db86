// The facts that a member gives to `lockstep doctor` (docs/operations/doctor.md).
#ifndef LOCKSTEP_SERVER_ADMIN_DIAGNOSTICS_H_
#define LOCKSTEP_SERVER_ADMIN_DIAGNOSTICS_H_

#include <memory>

#include "framework/backups/scheduler.h"
#include "server/serve.h"

namespace lockstep::server {

// Gives the node the health model, with the facts that only a server has.
void AddDiagnostics(const ServePlan& plan, const std::shared_ptr<backups::Scheduler>& scheduler,
                    replica::NodeOptions& options);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_ADMIN_DIAGNOSTICS_H_
