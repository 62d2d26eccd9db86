#include "cli/backup/backup_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/backup/backup_archive.h"
#include "cli/backup/snapshot_file.h"
#include "cli/printed_text.h"
#include "cli/progress_bar.h"
#include "cli/table.h"
#include "framework/backups/archive.h"
#include "framework/backups/standby/switch_files.h"
#include "framework/base/status_macros.h"
#include "framework/members/envelope.h"
#include "framework/node/admin_service.h"
#include "framework/recovery/restore.h"
#include "kv/cluster/backup.h"
#include "server/admin/command_loop.h"
#include "server/backups/locations.h"

namespace lockstep::cli {
namespace {

constexpr char kBackupFooter[] = R"(
A backup has every group of a cluster: all keyspaces, the catalog and the partitions, or a hub, or your
own service. docs/operations/recovery.md has the procedures. A location is a path or s3://BUCKET/PATH.
S3 needs AWS_REGION or AWS_ENDPOINT_URL, and keys or a role: see docs/operations/backups.md.

Examples:
  lockstep backup create monday.backup --endpoints 10.0.0.1:2379,10.0.0.2:2379
  lockstep backup create hub.backup --endpoints https://hub:7700 --token-file admin.token
  lockstep backup create rescue.backup --data-dir /var/lib/lockstep
  lockstep backup create s3://backups/prod/monday.backup --backup-key-file backup.key
  lockstep backup schedule set hourly --every 1h --keep 24
  lockstep backup verify monday.backup
  lockstep backup list /var/backups/lockstep
  lockstep backup restore monday.backup --data-dir /var/lib/lockstep --name n1 \
      --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 \
      --initial-advertise-peer-urls http://10.0.0.1:2380
  lockstep backup restore s3://backups/prod --at 2027-01-05T14:02:00Z --backup-key-file backup.key ...

Exit status: 0 done; 1 failed, for example on a corrupt file; 2 bad flags; 3 no endpoint can be reached.)";

struct BackupReadFlags final {
  std::string path = ".";
  std::string key_file;
  std::string format = "table";
  RestorePointFlags point;
};

std::string ServiceOf(const replica::BackupManifest& manifest) {
  return manifest.service.empty() ? replica::kUnnamedService : manifest.service;
}

// Nothing: the range is known only once the log is applied.
using RangesByGroup = std::map<GroupId, std::optional<ranges::Span>>;

void FollowRange(const replica::BackupChunk& chunk, std::optional<ranges::Span>& range) {
  using ranges::internal::TransferStep;
  for (const wire::SnapshotRow& row : chunk.rows) {
    if (machine::Column{row.column} != machine::Column::kSystem ||
        row.key != ranges::kDescriptorKey)
      continue;
    if (const auto stored = ranges::DecodeDescriptor(row.value)) range = stored->range;
  }
  for (const raft::Entry& entry : chunk.entries) {
    const auto envelope = entry.payload ? replica::DecodeEnvelope(*entry.payload) : std::nullopt;
    ranges::internal::Command command;
    if (!envelope || envelope->kind != replica::EnvelopeKind::kCommand ||
        !command.ParseFromString(std::string(envelope->command)))
      continue;
    const TransferStep::Kind kind = command.transfer().kind();
    if (kind == TransferStep::RELEASE || kind == TransferStep::ACTIVATE) range.reset();
  }
}

// Reads the backup to its end.
absl::StatusOr<RangesByGroup> ReadPartitionRanges(Fiber& fiber, replica::BackupReader& backup) {
  RangesByGroup partitions;
  for (const replica::BackupGroup& group : backup.manifest().groups) {
    if (!group.hosted || backup.manifest().service != system::kServiceName) continue;
    if (const auto first = system::DescriptorOf(*group.hosted)) partitions[group.id] = first->range;
  }
  for (;;) {
    ASSIGN_OR_RETURN(const std::optional<replica::BackupChunk> chunk, backup.Next(fiber));
    if (!chunk) return partitions;
    if (partitions.contains(chunk->group)) FollowRange(*chunk, partitions[chunk->group]);
  }
}

std::string KindOfGroup(const replica::BackupManifest& manifest, const replica::BackupGroup& group,
                        const RangesByGroup& partitions) {
  if (manifest.service != system::kServiceName) return ServiceOf(manifest);
  if (!group.hosted) return "keyspace main";
  if (group.id == system::kSystemGroup) return "catalog";
  if (!partitions.contains(group.id)) return "keyspace";
  const std::optional<ranges::Span>& range = partitions.at(group.id);
  if (!range) return "partition, resized in its log";
  if (range->is_empty()) return "spare partition";
  return absl::StrCat("partition [", range->begin, ", ", range->end, ")");
}

struct BackupListing final {
  std::string prefix;
  std::unique_ptr<backups::Target> target{};
  std::vector<std::string> names{};
};

absl::StatusOr<BackupListing> FilesAt(Fiber& fiber, const server::BackupDevices& devices,
                                      const std::string& path) {
  std::error_code error;
  const bool is_directory = std::filesystem::is_directory(path, error);
  if (is_directory || server::IsS3Url(path)) {
    BackupListing listing{path.ends_with('/') ? path : path + "/"};
    ASSIGN_OR_RETURN(listing.target, server::OpenTarget(fiber, devices, listing.prefix));
    ASSIGN_OR_RETURN(listing.names, listing.target->List(fiber, ""));
    const bool is_bucket = std::ranges::count(path, '/') == 2;
    if (is_directory || is_bucket || path.ends_with('/') || !listing.names.empty()) return listing;
  }
  ASSIGN_OR_RETURN(server::BackupLocation one, server::Locate(fiber, devices, path));
  return BackupListing{
      path.substr(0, path.size() - one.name.size()), std::move(one.target), {one.name}};
}

// Returns the manifest and the file's size.
absl::StatusOr<std::pair<replica::BackupManifest, int64_t>> PeekAtBackup(
    Fiber& fiber, const BackupListing& listing, const std::string& name, const backups::Key& key) {
  ASSIGN_OR_RETURN(const std::shared_ptr<runtime::ByteSource> file,
                   listing.target->Open(fiber, name));
  // A directory may have both plain and encrypted backups.
  ASSIGN_OR_RETURN(const bool is_encrypted, backups::IsEncrypted(fiber, *file));
  ASSIGN_OR_RETURN(const auto backup, backups::ReadBackup(fiber, file, listing.prefix + name,
                                                          is_encrypted ? key : std::nullopt));
  return std::pair(backup.manifest(), static_cast<int64_t>(file->size()));
}

absl::Status ListBackups(const BackupReadFlags& flags, Fiber& fiber,
                         const server::BackupDevices& devices) {
  ASSIGN_OR_RETURN(const backups::Key key, ReadSnapshotKey(flags.key_file));
  ASSIGN_OR_RETURN(const BackupListing listing, FilesAt(fiber, devices, flags.path));
  std::vector<std::vector<std::string>> rows;
  boost::json::array json;
  for (const std::string& name : listing.names) {
    if (name.ends_with(backups::kVerifiedSuffix) || name.ends_with(backups::kDamagedSuffix) ||
        (name.starts_with(backups::kSwitchFilePrefix) &&
         (name.ends_with(".bell") || backups::SwitchFileName::Parse(name))) ||
        backups::SegmentFileName::Parse(name) || backups::BackupLink::Parse(name))
      continue;
    const std::string file = listing.prefix + name;
    const auto backup = PeekAtBackup(fiber, listing, name, key);
    if (!backup.ok()) {
      absl::Status problem = NamingFile(file, backup.status());
      if (file == flags.path) return problem;
      PrintError("backup list", absl::StrCat("skipped ", problem.message()));
      continue;
    }
    const auto& [manifest, bytes] = *backup;
    const std::string created = replica::FormatBackupTime(manifest.created);
    const std::string cluster =
        absl::StrCat(absl::Hex(manifest.public_cluster.value_or(manifest.cluster).value()));
    const char* const mode = manifest.is_offline ? "offline" : "online";
    rows.push_back({file, created, ServiceOf(manifest), cluster, mode,
                    absl::StrCat(manifest.groups.size()), FormatBytes(bytes)});
    json.push_back(boost::json::object{{"file", ForTerminal(file)},
                                       {"created", created},
                                       {"service", ForTerminal(ServiceOf(manifest))},
                                       {"cluster", cluster},
                                       {"mode", mode},
                                       {"groups", manifest.groups.size()},
                                       {"bytes", bytes}});
  }
  WriteOutput(
      flags.format == "json"
          ? boost::json::serialize(json) + "\n"
          : FormatTable({"FILE", "CREATED", "SERVICE", "CLUSTER", "MODE", "GROUPS", "SIZE"}, rows));
  if (flags.format == "json") return absl::OkStatus();
  for (const std::string& line : backups::DescribeRanges(backups::ArchiveListing(listing.names)))
    WriteOutput("The log archive can restore " + ForTerminal(line) + "\n");
  return absl::OkStatus();
}

Command AddBackupList(CLI::App& backup) {
  const auto flags = std::make_shared<BackupReadFlags>();
  CLI::App* const app = backup.add_subcommand("list", "List backups, without verifying them");
  app->add_option("PATH", flags->path, "A directory, s3://BUCKET/PREFIX, or one backup")
      ->capture_default_str();
  app->add_option("-w,--write-out", flags->format, "Output format: table or json")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  AddKeyFlag(*app, flags->key_file);
  return {app, [flags] {
            return EndBackupCommand("backup list",
                                    WithBackupDevices(std::bind_front(ListBackups, *flags)));
          }};
}

Command AddBackupVerify(CLI::App& backup) {
  const auto flags = std::make_shared<BackupReadFlags>();
  CLI::App* const app =
      backup.add_subcommand("verify", "Check all checksums of a backup, and print its groups");
  app->add_option("FILE", flags->path, "Path or S3 URL of the backup")->required();
  AddKeyFlag(*app, flags->key_file);
  AddRestorePointFlags(*app, flags->point);
  return {app, [flags] {
            const auto key = ReadSnapshotKey(flags->key_file);
            if (!key.ok()) return EndBackupCommand("backup verify", key.status());
            const auto point = backups::RestorePoint::Parse(flags->point.at, flags->point.before);
            if (!point.ok()) return EndBackupCommand("backup verify", point.status());
            const auto read = *point ? VerifyArchiveBlocking(flags->path, *key, **point)
                                     : VerifyBackupBlocking(flags->path, *key);
            if (read.ok()) {
              WriteOutput((*point ? "what that restore reads of " : "") + flags->path +
                          " is intact: " + read->description);
            }
            return EndBackupCommand("backup verify", read.status());
          }};
}

}  // namespace

absl::Status WithBackupDevices(
    const std::function<absl::Status(Fiber&, const server::BackupDevices&)>& work) {
  server::CommandLoop loop;
  absl::Status status;
  loop.Run("backup", [&](Fiber& fiber) { status = work(fiber, {loop.devices(), loop.offload()}); });
  return status;
}

absl::StatusOr<VerifiedBackup> VerifyBackupBlocking(const std::string& path,
                                                    const backups::Key& key) {
  RETURN_IF_ERROR(server::CheckLocationBlocking(path));
  if (std::error_code error; std::filesystem::is_directory(path, error)) {
    return absl::FailedPreconditionError(
        path + " is a directory: name a backup in it, or add --at to use its log archive");
  }
  VerifiedBackup verified;
  const auto verify = [&](Fiber& fiber, const server::BackupDevices& devices) {
    ProgressBar progress("verified");
    return server::WithBackup(fiber, devices, path, key, progress.OnBytes(),
                              [&](replica::BackupReader& backup) -> absl::Status {
                                verified.manifest = backup.manifest();
                                ASSIGN_OR_RETURN(verified.description,
                                                 DescribeBackup(fiber, backup));
                                return absl::OkStatus();
                              });
  };
  RETURN_IF_ERROR(NamingFile(path, WithBackupDevices(verify)));
  return verified;
}

absl::StatusOr<std::string> DescribeBackup(Fiber& fiber, replica::BackupReader& backup) {
  ASSIGN_OR_RETURN(const RangesByGroup partitions, ReadPartitionRanges(fiber, backup));
  const replica::BackupManifest& manifest = backup.manifest();
  std::vector<std::vector<std::string>> rows;
  for (size_t i = 0; i < manifest.groups.size(); ++i) {
    const replica::BackupGroupSummary& summary = backup.summaries()[i];
    rows.push_back({absl::StrCat(manifest.groups[i].id.value()),
                    KindOfGroup(manifest, manifest.groups[i], partitions),
                    absl::StrCat(summary.last_index.value()),
                    replica::FormatBackupTime(summary.last_time),
                    FormatBytes(static_cast<int64_t>(summary.bytes))});
  }
  std::ranges::sort(rows, {}, [](const auto& row) { return std::pair(row[0].size(), row[0]); });
  return absl::StrCat(
      manifest.is_offline ? "offline" : "online", " backup of member ",
      absl::Hex(manifest.node.value()), " of cluster ",
      absl::Hex(manifest.public_cluster.value_or(manifest.cluster).value()), ", created ",
      replica::FormatBackupTime(manifest.created),
      manifest.timestamp == 0 ? "" : absl::StrCat(", at stamp ", manifest.timestamp), "\n",
      FormatTable({"GROUP", "KIND", "LAST INDEX", "LAST ENTRY", "SIZE"}, rows));
}

int EndBackupCommand(const std::string& what, const absl::Status& status) {
  if (status.ok()) return kExitOk;
  PrintError(what, std::string(status.message()));
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitFailed;
}

std::vector<Command> AddBackup(CLI::App& root) {
  CLI::App* const backup = root.add_subcommand(
      "backup", "Create, schedule, verify, list and restore backups of a whole cluster");
  backup->require_subcommand(1);
  backup->footer(kBackupFooter);
  return {AddBackupCreate(*backup), AddBackupVerify(*backup), AddBackupList(*backup),
          AddBackupRestore(*backup)};
}

}  // namespace lockstep::cli
