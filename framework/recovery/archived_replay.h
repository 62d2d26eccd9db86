// Applies the entries of a log archive to the restored rows of their group.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_

#include "framework/node/backup/backup_file.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// The rows keep the old cluster's members meanwhile, because a command may read them. ABORTED: an
// entry has another outcome than it had there. Suspends. REQUIRES: IsArchivedChunk(chunk).
absl::Status ReplayArchivedChunk(Fiber& fiber, runtime::Environment& environment,
                                 const NodeOptions& options, const BackupManifest& manifest,
                                 machine::GroupStore& rows, machine::StateMachine& machine,
                                 BackupChunk chunk);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_
