#include "server/backups/backup_flags.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/backups/period_units.h"
#include "framework/base/status_macros.h"
#include "server/backups/locations.h"

namespace lockstep::server {
namespace {

absl::Status AddBackupTarget(const std::string& flag, const HostInputs& host,
                             backups::SchedulerOptions& options) {
  const size_t equals = flag.find('=');
  const bool has_name = equals < flag.find('/');
  const std::string name = has_name ? flag.substr(0, equals) : backups::kDefaultTarget;
  std::string url = has_name ? flag.substr(equals + 1) : flag;
  RETURN_IF_ERROR(backups::CheckName(name));
  if (url.empty()) return absl::InvalidArgumentError("'" + name + "' has no directory or URL");
  if (!url.ends_with('/')) url += '/';
  RETURN_IF_ERROR(CheckLocationBlocking(url, host));
  if (options.targets.emplace(name, url).second) return absl::OkStatus();
  return absl::InvalidArgumentError("two targets are called '" + name + "': write NAME=LOCATION");
}

absl::Status AddFlagSchedule(const std::string& flag, backups::SchedulerOptions& options) {
  std::pair<std::string, std::string> schedule = absl::StrSplit(flag, absl::MaxSplits(':', 1));
  schedule.second = backups::WithPeriodsInHours(schedule.second);
  ASSIGN_OR_RETURN(const backups::Schedule added,
                   backups::ResolveSchedule(options, schedule.first, schedule.second));
  for (const auto& [name, settings] : options.schedules) {
    RETURN_IF_ERROR(backups::CheckArchivesApart(
        options, added, name, *backups::ResolveSchedule(options, name, settings)));
  }
  if (options.schedules.insert(schedule).second) return absl::OkStatus();
  return absl::InvalidArgumentError("two schedules are called '" + schedule.first + "'");
}

}  // namespace

absl::StatusOr<backups::SchedulerOptions> PlanBackupsBlocking(
    const Node::Options::Backups& settings, const ServePlan& plan, const HostInputs& host) {
  backups::SchedulerOptions options;
  const auto bad = [](const char* flag, const absl::Status& why) {
    return absl::InvalidArgumentError(absl::StrCat(flag, ": ", why.message()));
  };
  for (const std::string& flag : settings.targets) {
    if (const auto added = AddBackupTarget(flag, host, options); !added.ok())
      return bad("--backup-target", added);
  }
  for (const std::string& flag : settings.schedules) {
    if (const auto added = AddFlagSchedule(flag, options); !added.ok())
      return bad("--backup-schedule NAME:every=1h", added);
  }
  ASSIGN_OR_RETURN(options.key,
                   ReadBackupKeyBlocking("--backup-key-file", settings.key_file, host));
  // A node cannot tell whether its disk is encrypted, so clear text is never the default.
  if (!options.targets.empty() && options.key.has_value() == settings.unencrypted) {
    return absl::InvalidArgumentError(
        "--backup-target needs either --backup-key-file (make one with `openssl rand -hex 32`) or "
        "--backup-unencrypted");
  }
  // The backup must fail before the node refuses writes.
  const DiskReserve reserve{plan.data_dir, 2 * plan.config.node.disk_reserve_bytes};
  options.open = [reserve](Fiber& fiber, runtime::Environment& environment,
                           const std::string& url) {
    return OpenTarget(fiber, BackupDevices::Of(environment), url, reserve);
  };
  return options;
}

}  // namespace lockstep::server
