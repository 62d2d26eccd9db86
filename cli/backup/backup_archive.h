// --at and --before of `lockstep backup verify` and `restore`.
#ifndef LOCKSTEP_CLI_BACKUP_BACKUP_ARCHIVE_H_
#define LOCKSTEP_CLI_BACKUP_BACKUP_ARCHIVE_H_

#include <optional>
#include <string>

#include "cli/backup/backup_command.h"
#include "framework/backups/log/restore_plan.h"
#include "framework/node/node_options.h"

namespace lockstep::cli {

struct RestorePointFlags final {
  std::optional<std::string> at;
  std::optional<std::string> before;
};

void AddRestorePointFlags(CLI::App& app, RestorePointFlags& flags);

// Reads all that a restore to the point reads. Blocks.
absl::StatusOr<VerifiedBackup> VerifyArchiveBlocking(const std::string& location,
                                                     const backups::Key& key,
                                                     const backups::RestorePoint& point);

// Refuses a service that this program cannot run, and has a hub repeat its later erasures. Blocks.
absl::Status ConfigureArchiveRestoreBlocking(const std::string& location, const backups::Key& key,
                                             const backups::RestorePlan& plan,
                                             const replica::BackupManifest& manifest,
                                             replica::NodeOptions& node);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_BACKUP_BACKUP_ARCHIVE_H_
