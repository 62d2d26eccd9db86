// Reads a backup while it is written, without a file.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_BACKUP_PIPE_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_BACKUP_PIPE_H_

#include <functional>

#include "framework/node/backup/backup_file.h"

namespace lockstep::replica {

using BackupUse = std::function<absl::Status(BackupReader&)>;

// Runs `write` in another fiber, and `use` in this one. The reader returns the errors of `write`.
// Suspends.
absl::Status PipeBackup(Fiber& fiber,
                        const std::function<absl::Status(Fiber&, const BackupOutput&)>& write,
                        const BackupUse& use);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_BACKUP_PIPE_H_
