// `lockstep backup restore`.
#include <CLI/CLI.hpp>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/backup/backup_archive.h"
#include "cli/backup/backup_command.h"
#include "cli/backup/snapshot_file.h"
#include "cli/printed_text.h"
#include "cli/progress_bar.h"
#include "docs-memory/hub/hub_node.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/identity.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/restore.h"
#include "kv/cluster/backup.h"
#include "server/backups/located_archive.h"
#include "server/backups/locations.h"
#include "server/directory/restore_target.h"
#include "server/process/build_id.h"

namespace lockstep::cli {
namespace {

constexpr char kBackupRestore[] = "backup restore";

struct BackupRestoreFlags final {
  std::vector<std::string> files;
  std::string key_file;
  server::RestoreTarget target;
  std::optional<int64_t> revision_bump;
  int64_t partitions_at = 0;
  bool allows_missing_ranges = false;
  bool has_numbered_members = false;
  bool holds_outbox = false;
  bool keeps_tokens = false;
  std::vector<std::string> skip_entries;
  std::vector<std::string> accepted_replays;
  RestorePointFlags point;
};

// For programs that set the ids in NodeOptions themselves.
absl::Status UseNamesAsIds(ClusterId cluster, replica::NodeConfig& config) {
  const NodeId self = config.self;
  const auto names = std::exchange(config.node.names, {});
  for (auto& [id, peers] : std::exchange(config.node.members, {})) {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(names.at(id), &number) || number == 0 ||
        !config.node.members.emplace(number, std::move(peers)).second) {
      return absl::InvalidArgumentError(absl::StrCat("--numbered-members: the name '", names.at(id),
                                                     "' is not a unique positive number"));
    }
    if (id == self) config.self = NodeId(number);
  }
  config.node.cluster = cluster;
  return absl::OkStatus();
}

absl::Status ConfigureService(const BackupRestoreFlags& flags,
                              const replica::BackupManifest& manifest, replica::NodeOptions& node) {
  const bool is_hub = manifest.service == docs::kHubServiceName;
  if (flags.keeps_tokens && !is_hub)
    return absl::InvalidArgumentError("--keep-tokens applies only to backups of a hub");
  if (flags.holds_outbox && (is_hub || manifest.service == system::kServiceName))
    return absl::InvalidArgumentError("--hold-outbox: the backup's service has no outbox");
  node.backup.holds_outbox = flags.holds_outbox;
  if (manifest.service != system::kServiceName) {
    if (flags.revision_bump || flags.partitions_at != 0) {
      return absl::InvalidArgumentError(
          "--bump-revision and --partitions-at apply only to backups of `lockstep serve`");
    }
    node.backup.service = manifest.service;
    if (is_hub) docs::ConfigureHub(node, {}, flags.keeps_tokens);
    // Members that were restored without it have other rows, and must be refused.
    if (flags.keeps_tokens) node.cluster = replica::RestoredCluster(node.cluster, "tokens");
    return absl::OkStatus();
  }
  if (flags.revision_bump.value_or(0) < 0 || flags.partitions_at < 0) {
    return absl::InvalidArgumentError("--bump-revision and --partitions-at must not be negative");
  }
  system::RestoreOptions restore{
      .revision_bump = flags.revision_bump.value_or(kv::kDefaultRevisionBump),
      .skips_to_clock = !flags.revision_bump,
      .allows_missing_ranges = flags.allows_missing_ranges};
  if (flags.partitions_at > 0) restore.partitions_at = flags.partitions_at;
  system::ConfigureRestore(node, restore);
  // Members that were restored with other flags have other rows, and must refuse each other.
  node.cluster = replica::SeededCluster(
      node.cluster, absl::StrCat(flags.revision_bump.value_or(-1), " ", flags.partitions_at));
  return absl::OkStatus();
}

absl::Status RunBackupRestore(const BackupRestoreFlags& flags) {
  server::RestoreTarget target = flags.target;
  ASSIGN_OR_RETURN(replica::NodeConfig config, replica::ParseMembership(target.node));
  ASSIGN_OR_RETURN(const backups::Key key, ReadSnapshotKey(flags.key_file));
  ASSIGN_OR_RETURN(const auto point,
                   backups::RestorePoint::Parse(flags.point.at, flags.point.before));
  if (point && flags.files.size() > 1)
    return absl::InvalidArgumentError("--at and --before take one location");
  replica::BackupManifest manifest;
  std::shared_ptr<const backups::RestorePlan> plan;
  std::string descriptions;
  for (const std::string& file : flags.files) {
    ASSIGN_OR_RETURN(const auto verified, point ? VerifyArchiveBlocking(file, key, *point)
                                                : VerifyBackupBlocking(file, key));
    manifest = verified.manifest;
    plan = verified.plan;
    absl::StrAppend(&descriptions, descriptions.empty() ? "" : "and an ", verified.description);
  }
  if (flags.has_numbered_members) RETURN_IF_ERROR(UseNamesAsIds(manifest.cluster, config));
  config.node.skip_entries = flags.skip_entries;
  config.node.replay = {.build = server::ReadBuildId(), .accepted = flags.accepted_replays};
  RETURN_IF_ERROR(ConfigureService(flags, manifest, config.node));
  if (plan != nullptr) {
    RETURN_IF_ERROR(
        ConfigureArchiveRestoreBlocking(flags.files.front(), key, *plan, manifest, config.node));
  }
  if (target.data_dir.empty()) {
    target.data_dir =
        target.node.name + (manifest.service == docs::kHubServiceName ? ".hub" : ".lockstep");
  }
  const auto restore = [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
    ProgressBar progress("restored");
    const auto report = [&](const std::string& text) {
      progress.Clear();
      PrintError(kBackupRestore, "warning: " + text);
    };
    const auto use = [&](replica::BackupReader& backup) {
      return replica::RestoreBackup(fiber, environment, config.node, backup, report).status();
    };
    if (plan != nullptr) {
      ASSIGN_OR_RETURN(const auto archive,
                       server::OpenArchiveTarget(fiber, server::BackupDevices::Of(environment),
                                                 flags.files.front()));
      return backups::WithArchive(fiber, *archive, key, *plan, use);
    }
    std::vector<replica::BackupSource> sources;
    sources.reserve(flags.files.size());
    for (const std::string& file : flags.files) {
      sources.emplace_back([&](Fiber& own, const replica::BackupUse& read) {
        return server::WithBackup(own, server::BackupDevices::Of(environment), file, key,
                                  progress.OnBytes(), read);
      });
    }
    return replica::CombineBackups(fiber, sources, use);
  };
  RETURN_IF_ERROR(server::RestoreIntoBlocking(target, config, restore));
  WriteOutput(absl::StrCat("restored member ", target.node.name, " of ", config.node.members.size(),
                           " to ", target.data_dir, " from an ", descriptions));
  return absl::OkStatus();
}

}  // namespace

Command AddBackupRestore(CLI::App& backup) {
  const auto flags = std::make_shared<BackupRestoreFlags>();
  CLI::App* const app =
      backup.add_subcommand("restore", "Create the data directory of one member of a new cluster");
  app->add_option("FILE", flags->files,
                  "Path or S3 URL, the same for all members. Backups of several stopped members "
                  "are combined")
      ->required();
  server::AddRestoreTargetFlags(*app, flags->target);
  AddKeyFlag(*app, flags->key_file);
  AddRestorePointFlags(*app, flags->point);
  app->add_option("--bump-revision", flags->revision_bump,
                  "Added to each keyspace's revision, so that resumed watches get 'compacted'; 0 "
                  "keeps revision and history (default: 1000000000, and then revisions continue "
                  "from the clock)");
  app->add_option("--partitions-at", flags->partitions_at,
                  "Drop partition transactions after this timestamp (default: the backup's, or "
                  "that of --at; a later one changes nothing)");
  app->add_flag("--allow-missing-ranges", flags->allows_missing_ranges,
                "Accept the loss of key ranges that no backup has a current copy of; they get an "
                "outdated copy, or start empty");
  app->add_option("--skip-entry", flags->skip_entries,
                  "GROUP:INDEX:CHECKSUM of a log entry to refuse instead of applying it")
      ->delimiter(',');
  app->add_flag("--hold-outbox", flags->holds_outbox,
                "Deliver no message of the service's outbox until `lockstep outbox release`");
  app->add_flag("--keep-tokens", flags->keeps_tokens,
                "Do not suspend a hub's tokens; those revoked after the backup work again, "
                "also those of users who were erased since");
  app->add_option("--accept-replay", flags->accepted_replays,
                  "Token from a 'replay refused' message; lets that replay go ahead")
      ->delimiter(',');
  app->add_flag("--numbered-members", flags->has_numbered_members,
                "Member names are node ids, for a service that sets its ids itself");
  return {app, [flags] { return EndBackupCommand(kBackupRestore, RunBackupRestore(*flags)); }};
}

}  // namespace lockstep::cli
