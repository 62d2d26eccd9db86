// Makes one backup of those of several members, each of which may have only some groups.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_COMBINED_BACKUP_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_COMBINED_BACKUP_H_

#include <functional>
#include <set>
#include <string_view>
#include <vector>

#include "framework/recovery/backup_pipe.h"
#include "framework/recovery/restored_groups.h"

namespace lockstep::replica {

// A row of Column::kSystem that exists only during a restore; see MembersWithCopy.
inline constexpr std::string_view kCopiesKey = "~copies";

// Opens a backup at its start, and calls `use` with it. May suspend.
using BackupSource = std::function<absl::Status(Fiber&, const BackupUse& use)>;

// Calls `use` with an offline backup that has the newest copy of each group, whatever the order of
// the sources. Reads them twice. A single source is passed on as it is. Suspends.
// FAILED_PRECONDITION: they are of different clusters, or none is offline.
absl::Status CombineBackups(Fiber& fiber, const std::vector<BackupSource>& sources,
                            const BackupUse& use);

// The members whose offline backups had the group. The restored copy is at least as new as theirs.
// Suspends. REQUIRES: the backup is offline, and has the group.
absl::StatusOr<std::set<NodeId>> MembersWithCopy(Fiber& fiber, RestoredGroups& groups,
                                                 GroupId group);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_COMBINED_BACKUP_H_
