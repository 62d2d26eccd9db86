// Makes a member of a new cluster from a backup.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_RESTORE_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_RESTORE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/backup/backup_file.h"
#include "framework/recovery/restored_groups.h"

namespace lockstep::replica {

// Builds the data directory of `environment.node`, which is one of `options.members`. Every member
// restores the same backup with the same options. Members and shards may differ from the backup's.
// Returns the new identity; RunNode starts on it with the same options.
//
// Without `options.make_machine`, the log entries of an offline backup are applied when the node
// starts. After an error or a crash, call it again. One call restores all shards. Suspends.
//
// FAILED_PRECONDITION: the directory has a member's data, or the backup is of another service or a
// newer program. DATA_LOSS: the backup is corrupt. RESOURCE_EXHAUSTED: a disk is full.
absl::StatusOr<Identity> RestoreBackup(Fiber& fiber, runtime::Environment& environment,
                                       const NodeOptions& options, BackupReader& backup,
                                       const RecoveryReport& report);

// FAILED_PRECONDITION: a node with these options cannot restore that backup.
absl::Status CheckCanRestore(runtime::Environment& environment, const NodeOptions& options,
                             const BackupManifest& manifest);

// As RestoreBackup, but deletes whatever the directory has. The new cluster lists `removed` as
// removed members.
absl::Status ReplaceWithBackup(Fiber& fiber, runtime::Environment& environment,
                               const NodeOptions& options, const Identity& identity,
                               std::vector<RemovedMember> removed, BackupReader& backup,
                               const RecoveryReport& report);

// RFC 3339 in UTC, with milliseconds.
std::string FormatBackupTime(WallTime time);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_RESTORE_H_
