// Applies the entries of a log archive to the restored rows of their group.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_

#include <set>

#include "framework/node/backup/backup_file.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// One for each restore.
class ArchivedReplay final {
 public:
  // Borrows all.
  ArchivedReplay(runtime::Environment& environment, const NodeOptions& options,
                 const BackupManifest& manifest)
      : environment_(environment), options_(options), manifest_(manifest) {}

  // The rows keep the old cluster's members meanwhile, because a command may read them. ABORTED: an
  // entry has another outcome than it had there. Suspends. REQUIRES: IsArchivedChunk(chunk).
  absl::Status Apply(Fiber& fiber, machine::GroupStore& rows, machine::StateMachine& machine,
                     BackupChunk chunk);

 private:
  runtime::Environment& environment_;
  const NodeOptions& options_;
  const BackupManifest& manifest_;
  std::set<GroupId> rewritten_;  // the operator has accepted new outcomes from an earlier entry on
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_
