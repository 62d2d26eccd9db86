// `lockstep admin partitions repair`.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>

#include "cli/backup/snapshot_file.h"
#include "cli/client_command.h"
#include "cli/doctor/cluster_survey.h"
#include "cli/partitions/commands.h"
#include "cli/printed_text.h"
#include "framework/backups/transfer.h"
#include "framework/base/status_macros.h"
#include "framework/health/assessment.h"
#include "kv/cluster/repair/repair_client.h"
#include "server/backups/locations.h"

namespace lockstep::cli {
namespace {

constexpr char kRepairCommand[] = "admin partitions repair";
constexpr char kRepairFooter[] = R"(
Replaces each partition that has lost half of its replicas permanently, while the others keep serving.
First remove the lost nodes with lockstep member remove --force, and keep them stopped. The keys come
from the survivor with the longest log, or from the backup if that is newer. The command names the
writes that may be missing. If it is interrupted, run it again. See docs/operations/recovery.md.)";

struct RepairFlags final {
  ClientOptions client;
  std::string backup;
  std::string key_file;
  bool has_no_backup = false;
  system::RepairOptions repair;
};

// Empty without a schedule. A target that shows no backup may only be a share that is not mounted.
std::string FlagsForScheduledBackup(const health::Survey& survey) {
  if (survey.NewestBackup() != nullptr) return health::NewestBackupFlags(survey);
  const auto has_schedule = [](const health::Probe& probe) {
    return !probe.report->schedules.empty();
  };
  return std::ranges::any_of(survey.examined, has_schedule)
             ? "--backup FILE (the target shows none now; check that it is mounted)"
             : "";
}

absl::Status RepairWith(const RepairFlags& flags, Fiber& fiber, Client& client) {
  system::RepairOptions options = flags.repair;
  options.report = [](const std::string& text) { WriteOutput(ForTerminal(text) + "\n"); };
  if (flags.backup.empty() && !flags.has_no_backup)
    options.unused_backup = FlagsForScheduledBackup(doctor::SurveyCluster(fiber, client));
  if (flags.backup.empty()) return system::RepairPartitions(fiber, client, options);
  ASSIGN_OR_RETURN(const backups::Key key, ReadSnapshotKey(flags.key_file));
  const server::BackupDevices devices{client.loop().devices(), client.loop().offload()};
  ASSIGN_OR_RETURN(const server::BackupLocation found,
                   server::Locate(fiber, devices, flags.backup));
  options.open_backup = [&](Fiber& own) -> absl::StatusOr<replica::BackupReader> {
    ASSIGN_OR_RETURN(auto file, found.target->Open(own, found.name));
    return backups::ReadBackup(own, std::move(file), flags.backup, key);
  };
  return system::RepairPartitions(fiber, client, options);
}

}  // namespace

Command AddPartitionRepair(CLI::App& partitions) {
  const auto flags = std::make_shared<RepairFlags>();
  CLI::App* const app =
      partitions.add_subcommand("repair", "Replace partitions that have lost their quorum");
  app->footer(kRepairFooter);
  app->add_option("--backup", flags->backup, "Path or S3 URL of an online backup of this cluster");
  AddKeyFlag(*app, flags->key_file);
  app->add_flag("--no-backup", flags->has_no_backup,
                "Use only the survivors, although the cluster has a scheduled backup")
      ->excludes("--backup");
  app->add_flag("--allow-missing-ranges", flags->repair.allows_missing_ranges,
                "Let keys start empty that neither a survivor nor the backup has");
  app->add_flag("--dry-run", flags->repair.is_dry_run, "Only say what would be done");
  AddClientFlags(*app, flags->client);
  const auto run = [flags](Fiber& fiber, Client& client) -> int {
    const absl::Status status = RepairWith(*flags, fiber, client);
    if (!status.ok()) PrintError(kRepairCommand, std::string(status.message()));
    return status.ok() ? kExitOk : kExitFailed;
  };
  return {app, [flags, run] { return RunClient(kRepairCommand, flags->client, run); }};
}

}  // namespace lockstep::cli
