// From the --backup-* flags to the options of the scheduler.
#ifndef LOCKSTEP_SERVER_BACKUPS_BACKUP_FLAGS_H_
#define LOCKSTEP_SERVER_BACKUPS_BACKUP_FLAGS_H_

#include "framework/backups/scheduler.h"
#include "server/config/host_inputs.h"
#include "server/serve.h"

namespace lockstep::server {

// A target that is away is no error, because the node must start without it. INVALID_ARGUMENT names
// the flag. Blocks.
absl::StatusOr<backups::SchedulerOptions> PlanBackupsBlocking(
    const Node::Options::Backups& settings, const ServePlan& plan, const HostInputs& host);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_BACKUP_FLAGS_H_
