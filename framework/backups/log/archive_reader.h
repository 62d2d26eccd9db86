// Reads a log archive as one backup, so that whatever takes a backup takes an instant too.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVE_READER_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVE_READER_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "framework/backups/log/restore_plan.h"
#include "framework/recovery/backup_pipe.h"

namespace lockstep::backups {

struct ReplayedCommands final {
  uint64_t all = 0;
  uint64_t without_outcome = 0;
};

// Calls `use` with the rows of the plan's backup and then the archived entries (archive_part.h). It
// holds some 50 MB, whatever the size of the archive. The reader's errors name the last good
// instant. Adds what it has read to `commands`, which may be null. Suspends.
absl::Status WithArchive(Fiber& fiber, Target& target, const Key& key, const RestorePlan& plan,
                         const replica::BackupUse& use, ReplayedCommands* commands = nullptr);

struct LaterCommand final {
  std::string_view bytes;
  WallTime time;
  bool is_of_other_history = false;  // or perhaps of a copy of this cluster
};

// Calls `visit` for the state machine's commands of that group that the target has from after the
// plan's instant, also after a gap. It may repeat one. Returns whether it has seen all that this
// history has archived; it goes on after a missing or damaged segment. Suspends.
absl::StatusOr<bool> VisitLaterCommands(Fiber& fiber, Target& target, const Key& key,
                                        const RestorePlan& plan, GroupId group,
                                        absl::FunctionRef<void(const LaterCommand&)> visit);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_ARCHIVE_READER_H_
