// Files in a shard's directory that describe the host, so a recovery keeps them.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_KEPT_FILES_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_KEPT_FILES_H_

namespace lockstep::replica {

// The notes of where backup directories are mounted (docs/formats.md).
inline constexpr char kBackupMountPrefix[] = "BACKUP_MOUNT-";

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_KEPT_FILES_H_
