// The subcommands of `lockstep backup`, and what they share.
#ifndef LOCKSTEP_CLI_BACKUP_BACKUP_COMMAND_H_
#define LOCKSTEP_CLI_BACKUP_BACKUP_COMMAND_H_

#include <string>

#include "absl/status/statusor.h"
#include "cli/command.h"
#include "framework/node/backup/backup_file.h"

namespace lockstep::cli {

Command AddBackupCreate(CLI::App& backup);
Command AddBackupRestore(CLI::App& backup);

// Reading blocks the thread. `key_file` is empty for a file that is not encrypted.
absl::StatusOr<replica::BackupReader> OpenBackupFile(Fiber& fiber, const std::string& path,
                                                     const std::string& key_file);
// Reads the whole file, and returns the reader at its end. Errors name the file. Blocks.
absl::StatusOr<replica::BackupReader> VerifyBackupFileBlocking(const std::string& path,
                                                               const std::string& key_file);
// A line about the backup and a table of its groups. REQUIRES: the reader is at its end.
std::string DescribeBackup(const replica::BackupReader& backup);
// Prints an error, and returns the exit code.
int EndBackupCommand(const std::string& what, const absl::Status& status);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_BACKUP_BACKUP_COMMAND_H_
