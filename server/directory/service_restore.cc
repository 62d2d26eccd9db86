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

}  // namespace

absl::Status WithServiceBackup(Fiber& fiber, runtime::Environment& environment,
                               const std::string& path, backups::Key key, const ServePlan& plan,
                               const replica::RecoveryReport& report, const replica::BackupUse& use,
                               ArchiveRead* read) {
  const BackupDevices devices = BackupDevices::Of(environment);
  if (plan.restore_point) {
    if (!key) key = plan.backup_schedules.key;
    ASSIGN_OR_RETURN(const auto target, OpenArchiveTarget(fiber, devices, path));
    ASSIGN_OR_RETURN(const backups::RestorePlan found,
                     PlanArchiveRestore(fiber, *target, path, key, *plan.restore_point));
    backups::ReplayedCommands commands;
    RETURN_IF_ERROR(backups::WithArchive(fiber, *target, key, found, use, &commands));
    if (read != nullptr)
      *read = {DescribeReplay(found, commands), LocationOfBackup(path, found.range.link.backup)};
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
  if (plan.restore_point && plan.restore_point->goes_back() && HasOutbox(config.node))
    config.node.backup.holds_outbox = true;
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
  if (!plan.restore_point || !HasOutbox(config.node)) return absl::OkStatus();
  if (!config.node.backup.holds_outbox) {
    report(
        "a timer that has fired after the archive's end fires again, and its messages get new "
        "keys. To hold them, restore with --hold-outbox");
  } else if (plan.restore_point->goes_back()) {
    report(absl::StrCat(
        "the outbox is held, because the old cluster may have delivered messages after this point "
        "that timers will send again with new keys. This program prints the commands around it "
        "with --replay '",
        read.backup, "' --at latest. To deliver, run `lockstep outbox release`"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::server
