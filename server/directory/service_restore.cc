#include "server/directory/service_restore.h"

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/machine/changing_program.h"
#include "framework/recovery/combined_backup.h"
#include "server/backups/located_archive.h"
#include "server/backups/locations.h"
#include "server/directory/restore_target.h"

namespace lockstep::server {
namespace {

// Every typed service has one.
bool HasOutbox(const replica::NodeOptions& options) {
  return options.make_machine &&
         dynamic_cast<machine::ChangingProgram*>(options.make_machine().get()) != nullptr;
}

std::string ExplainHeldOutbox(const backups::RestorePoint& point, const ArchiveRead& read) {
  const std::string instant = backups::FormatInstant(read.instant);
  return absl::StrCat(
      "the outbox is held, because the old cluster may have delivered messages after ", instant,
      " that timers will send again with new keys. ",
      point.goes_back()
          ? absl::StrCat("To list them, run this program with --replay '", read.backup,
                         "' --at latest --replay-from ", instant, " | grep '\"is_delivered\"'")
          : "The archive ends there, so ask their receivers",
      ". To deliver, run `lockstep outbox release`");
}

}  // namespace

absl::Status WithServiceBackup(Fiber& fiber, runtime::Environment& environment,
                               const std::string& path, backups::Key key, const ServePlan& plan,
                               const replica::RecoveryReport& report, const replica::BackupUse& use,
                               ArchiveRead* read) {
  const BackupDevices devices = BackupDevices::Of(environment);
  if (plan.restore_point) {
    if (!key) key = plan.backup_schedules.key;
    ASSIGN_OR_RETURN(const auto target, OpenArchiveTarget(fiber, devices, path));
    ASSIGN_OR_RETURN(backups::RestorePlan found,
                     PlanArchiveRestore(fiber, *target, path, key, *plan.restore_point));
    ArchiveRead unused;
    ArchiveRead& archive = read != nullptr ? *read : unused;
    found.only_group = archive.only_group;
    found.omits_outcomes = archive.omits_outcomes;
    backups::ReplayedCommands commands;
    RETURN_IF_ERROR(backups::WithArchive(fiber, *target, key, found, use, &commands));
    archive.description = DescribeReplay(found, commands);
    archive.backup = LocationOfBackup(path, found.range.link.backup);
    archive.instant = found.instant;
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const BackupLocation found, Locate(fiber, devices, path));
  ASSIGN_OR_RETURN(auto file, found.target->Open(fiber, found.name));
  if (!key && plan.backup_schedules.key) {
    ASSIGN_OR_RETURN(const bool is_encrypted, backups::IsEncrypted(fiber, *file));
    if (is_encrypted) {
      key = plan.backup_schedules.key;
    } else {
      report(path + " is not encrypted, so --backup-key-file does not authenticate it");
    }
  }
  ASSIGN_OR_RETURN(auto backup, backups::ReadBackup(fiber, std::move(file), path, key, {}));
  return use(backup);
}

absl::Status RestoreServiceBlocking(const std::vector<std::string>& paths,
                                    const std::string& key_file, const ServePlan& plan,
                                    const NodeService& service,
                                    const replica::RecoveryReport& report, std::string* replayed) {
  ASSIGN_OR_RETURN(const backups::Key key, ReadBackupKeyBlocking("--encrypt-key-file", key_file));
  replica::NodeConfig config = plan.config;
  config.node = NodeOptionsOf(plan, service);
  const bool may_send_again = plan.restore_point && HasOutbox(config.node);
  config.node.backup.holds_outbox |= may_send_again;
  ArchiveRead read;
  const auto restore = [&](Fiber& fiber, runtime::Environment& environment) {
    std::vector<replica::BackupSource> sources;
    sources.reserve(paths.size());
    for (const std::string& path : paths) {
      sources.emplace_back([&](Fiber& own, const replica::BackupUse& use) {
        return WithServiceBackup(own, environment, path, key, plan, report, use, &read);
      });
    }
    return replica::CombineBackups(fiber, sources, [&](replica::BackupReader& backup) {
      return replica::RestoreBackup(fiber, environment, config.node, backup, report).status();
    });
  };
  RETURN_IF_ERROR(RestoreIntoBlocking({plan.data_dir, plan.wal_dir, {}, plan.encryption_key_file},
                                      config, restore));
  if (replayed != nullptr) *replayed = read.description;
  if (may_send_again) report(ExplainHeldOutbox(*plan.restore_point, read));
  return absl::OkStatus();
}

}  // namespace lockstep::server
