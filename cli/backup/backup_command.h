// The subcommands of `lockstep backup`, and what they share.
#ifndef LOCKSTEP_CLI_BACKUP_BACKUP_COMMAND_H_
#define LOCKSTEP_CLI_BACKUP_BACKUP_COMMAND_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "cli/command.h"
#include "framework/backups/transfer.h"
#include "framework/node/backup/backup_file.h"
#include "server/backups/locations.h"

namespace lockstep::backups {
struct RestorePlan;
}  // namespace lockstep::backups

namespace lockstep::cli {

Command AddBackupCreate(CLI::App& backup);
Command AddBackupRestore(CLI::App& backup);

struct VerifiedBackup final {
  replica::BackupManifest manifest;
  std::string description;                             // of DescribeBackup
  std::shared_ptr<const backups::RestorePlan> plan{};  // null unless it is of a log archive
};
// Reads the whole file or S3 object. Errors name it. Blocks.
absl::StatusOr<VerifiedBackup> VerifyBackupBlocking(const std::string& path,
                                                    const backups::Key& key);
// Verifies the backup, and returns a line about it and a table of its groups. Suspends.
absl::StatusOr<std::string> DescribeBackup(Fiber& fiber, replica::BackupReader& backup);
// Runs `work` in a fiber, and returns its result. Blocks.
absl::Status WithBackupDevices(
    const std::function<absl::Status(Fiber&, const server::BackupDevices&)>& work);
// Prints an error, and returns the exit code.
int EndBackupCommand(const std::string& what, const absl::Status& status);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_BACKUP_BACKUP_COMMAND_H_
