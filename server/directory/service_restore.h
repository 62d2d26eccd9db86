// Restores a backup with the service's own state machine and restore hooks.
#ifndef LOCKSTEP_SERVER_DIRECTORY_SERVICE_RESTORE_H_
#define LOCKSTEP_SERVER_DIRECTORY_SERVICE_RESTORE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/restore.h"
#include "server/serve.h"

namespace lockstep::server {

struct ArchiveRead final {
  // The caller may set these; see RestorePlan.
  std::optional<GroupId> only_group;
  bool omits_outcomes = false;

  std::string description;  // for the operator
  std::string backup;       // the path or URL of the one at its start
  WallTime instant;         // at which it ends
};

// Calls `use` with the backup at a path or S3 URL. `key` is that of --encrypt-key-file, which
// overrides the plan's --backup-key-file. The latter is among a member's usual flags, so with it, a
// backup without encryption is reported and not refused. With the plan's `restore_point` it reads
// the log archive there, and describes that in `read`, which may be null. Suspends.
absl::Status WithServiceBackup(Fiber& fiber, runtime::Environment& environment,
                               const std::string& path, backups::Key key, const ServePlan& plan,
                               const replica::RecoveryReport& report, const replica::BackupUse& use,
                               ArchiveRead* read = nullptr);

// Creates the plan's data directory from a file or an S3 URL. Errors: see RestoreIntoBlocking and
// RestoreBackup. Blocks.
absl::Status RestoreServiceBlocking(const std::vector<std::string>& paths,
                                    const std::string& key_file, const ServePlan& plan,
                                    const NodeService& service,
                                    const replica::RecoveryReport& report,
                                    std::string* replayed = nullptr);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_SERVICE_RESTORE_H_
