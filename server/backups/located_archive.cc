#include "server/backups/located_archive.h"

#include "absl/strings/str_cat.h"

namespace lockstep::server {
namespace {

std::string BackupNamedBy(const std::string& location) {
  return location.ends_with(".backup") ? location.substr(location.rfind('/') + 1) : "";
}

}  // namespace

absl::StatusOr<std::unique_ptr<backups::Target>> OpenArchiveTarget(Fiber& fiber,
                                                                   const BackupDevices& devices,
                                                                   const std::string& location) {
  return OpenTarget(fiber, devices, LocationOfBackup(location, ""));
}

std::string LocationOfBackup(const std::string& location, const std::string& backup) {
  const std::string prefix = location.substr(0, location.size() - BackupNamedBy(location).size());
  return prefix + (prefix.empty() || prefix.ends_with('/') ? "" : "/") + backup;
}

absl::StatusOr<backups::RestorePlan> PlanArchiveRestore(Fiber& fiber, backups::Target& target,
                                                        const std::string& location,
                                                        const backups::Key& key,
                                                        const backups::RestorePoint& point) {
  return backups::RestorePlan::Make(fiber, target, key, BackupNamedBy(location), point);
}

std::string DescribeReplay(const backups::RestorePlan& plan,
                           const backups::ReplayedCommands& commands) {
  return absl::StrCat("the archive has ", commands.all,
                      commands.all == 1 ? " command" : " commands", " from ",
                      plan.range.link.backup,
                      plan.point.goes_back() ? " to " : " to its end, which is complete until ",
                      backups::FormatInstant(plan.instant),
                      commands.without_outcome == 0
                          ? ""
                          : absl::StrCat("; it lacks the outcomes of ", commands.without_outcome,
                                         " of them, which are not compared"));
}

}  // namespace lockstep::server
