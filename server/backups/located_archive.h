// Opens the log archive at a path or s3:// URL.
#ifndef LOCKSTEP_SERVER_BACKUPS_LOCATED_ARCHIVE_H_
#define LOCKSTEP_SERVER_BACKUPS_LOCATED_ARCHIVE_H_

#include <memory>
#include <string>

#include "framework/backups/log/archive_reader.h"
#include "server/backups/locations.h"

namespace lockstep::server {

// `location` is a schedule's target, or one of its backups. Suspends.
absl::StatusOr<std::unique_ptr<backups::Target>> OpenArchiveTarget(Fiber& fiber,
                                                                   const BackupDevices& devices,
                                                                   const std::string& location);
// The path or URL of that file in the same target.
std::string LocationOfBackup(const std::string& location, const std::string& backup);
// Errors: see RestorePlan::Make. Suspends.
absl::StatusOr<backups::RestorePlan> PlanArchiveRestore(Fiber& fiber, backups::Target& target,
                                                        const std::string& location,
                                                        const backups::Key& key,
                                                        const backups::RestorePoint& point);
// A sentence for the operator about what was read.
std::string DescribeReplay(const backups::RestorePlan& plan,
                           const backups::ReplayedCommands& commands);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_LOCATED_ARCHIVE_H_
