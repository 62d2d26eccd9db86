#include "cli/backup/backup_archive.h"

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/printed_text.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/repeated_erasures.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity.h"
#include "kv/cluster/backup.h"
#include "server/backups/located_archive.h"

namespace lockstep::cli {

void AddRestorePointFlags(CLI::App& app, RestorePointFlags& flags) {
  app.add_option(
         "--at", flags.at,
         "Read the log archive in FILE, a schedule's target, up to this time with its zone, "
         "or to its end with 'latest'")
      ->type_name("TIME");
  app.add_option("--before", flags.before, "The same, up to the entry before this one")
      ->type_name("GROUP:INDEX");
}

absl::StatusOr<VerifiedBackup> VerifyArchiveBlocking(const std::string& location,
                                                     const backups::Key& key,
                                                     const backups::RestorePoint& point) {
  RETURN_IF_ERROR(server::CheckLocationBlocking(location));
  VerifiedBackup verified;
  const auto describe = [&](Fiber& fiber, replica::BackupReader& backup) -> absl::Status {
    verified.manifest = backup.manifest();
    ASSIGN_OR_RETURN(verified.description, DescribeBackup(fiber, backup));
    return absl::OkStatus();
  };
  const auto verify = [&](Fiber& fiber, const server::BackupDevices& devices) -> absl::Status {
    ASSIGN_OR_RETURN(const auto target, server::OpenArchiveTarget(fiber, devices, location));
    ASSIGN_OR_RETURN(backups::RestorePlan plan,
                     server::PlanArchiveRestore(fiber, *target, location, key, point));
    backups::ReplayedCommands commands;
    RETURN_IF_ERROR(backups::WithArchive(fiber, *target, key, plan,
                                         std::bind_front(describe, std::ref(fiber)), &commands));
    absl::StrAppend(&verified.description, server::DescribeReplay(plan, commands), "\n");
    verified.plan = std::make_shared<const backups::RestorePlan>(std::move(plan));
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(WithBackupDevices(verify));
  return verified;
}

absl::Status ConfigureArchiveRestoreBlocking(const std::string& location, const backups::Key& key,
                                             const backups::RestorePlan& plan,
                                             const replica::BackupManifest& manifest,
                                             replica::NodeOptions& node) {
  if (manifest.service == system::kServiceName) return absl::OkStatus();
  if (manifest.service != docs::kHubServiceName) {
    return absl::FailedPreconditionError(
        "only the service's own program can apply its archive: run that with --restore-from and "
        "the same --at or --before");
  }
  docs::RepeatedErasures erasures;
  docs::RepeatedErasures elsewhere;
  const auto find = [&](Fiber& fiber, const server::BackupDevices& devices) -> absl::Status {
    ASSIGN_OR_RETURN(const auto target, server::OpenArchiveTarget(fiber, devices, location));
    const auto note = [&](const backups::LaterCommand& command) {
      (command.is_of_other_history ? elsewhere : erasures).Note(command.bytes, command.time);
    };
    ASSIGN_OR_RETURN(const bool is_complete,
                     backups::VisitLaterCommands(fiber, *target, key, plan, node.group, note));
    if (!is_complete) {
      PrintError(
          "backup restore",
          "warning: the archive has a gap, damage or another key after this point, so it may not "
          "show all later erasures of users: repeat all that you have made since this point");
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(WithBackupDevices(find));
  // Only the operator knows whether that was this hub after a restore, a test copy or another hub.
  if (const std::string users = elsewhere.ListUsers(); !users.empty()) {
    PrintError(
        "backup restore",
        "warning: several hubs, or copies of one, have archived here. One has erased these "
        "namespaces later: " +
            ForTerminal(users) +
            ". If that was this hub or an earlier restore of it, erase them again with `lockstep "
            "docs erase-user --force` before you reinstate the tokens");
  }
  erasures.AddTo(node);
  // Members that have seen other erasures have other rows, and must refuse each other.
  if (const std::string seen = erasures.Fingerprint(); !seen.empty())
    node.cluster = replica::RestoredCluster(node.cluster, seen);
  return absl::OkStatus();
}

}  // namespace lockstep::cli
