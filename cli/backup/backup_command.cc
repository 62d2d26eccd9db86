#include "cli/backup/backup_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>
#include <filesystem>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/backup/snapshot_file.h"
#include "cli/printed_text.h"
#include "cli/table.h"
#include "framework/base/status_macros.h"
#include "framework/node/admin_service.h"
#include "framework/recovery/restore.h"
#include "system/backup.h"

namespace lockstep::cli {
namespace {

constexpr char kBackupFooter[] = R"(
A backup has every group of a node: all keyspaces, the catalog and the partitions, or a hub, or your
own service. docs/operations/recovery.md has the procedures.

Examples:
  lockstep backup create monday.backup --endpoints 10.0.0.1:2379,10.0.0.2:2379
  lockstep backup create hub.backup --endpoints https://hub:7700 --token-file admin.token
  lockstep backup create rescue.backup --data-dir /var/lib/lockstep
  lockstep backup verify monday.backup
  lockstep backup list /var/backups/lockstep
  lockstep backup restore monday.backup --data-dir /var/lib/lockstep --name n1 \
      --initial-cluster n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380 \
      --initial-advertise-peer-urls http://10.0.0.1:2380

Exit status: 0 done; 1 failed, for example on a corrupt file; 2 bad flags; 3 no endpoint can be reached.)";

struct BackupReadFlags final {
  std::string path = ".";
  std::string key_file;
  std::string format = "table";
};

std::string ServiceOf(const replica::BackupManifest& manifest) {
  return manifest.service.empty() ? replica::kUnnamedService : manifest.service;
}

std::string KindOfGroup(const replica::BackupManifest& manifest,
                        const replica::BackupGroup& group) {
  if (manifest.service != system::kServiceName) return ServiceOf(manifest);
  if (!group.hosted) return "keyspace main";
  if (group.id == system::kSystemGroup) return "catalog";
  const auto partition = system::DescriptorOf(*group.hosted);
  return partition
             ? absl::StrCat("partition [", partition->range.begin, ", ", partition->range.end, ")")
             : "keyspace";
}

absl::StatusOr<std::vector<std::string>> FilesAt(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_directory(path, error)) return std::vector{path};
  std::vector<std::string> files;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end;
       at.increment(error)) {
    std::error_code unreadable;
    if (at->is_regular_file(unreadable) && at->path().extension() != ".part") {
      files.push_back(at->path());
    }
  }
  if (error) return absl::UnknownError(absl::StrCat(path, ": ", error.message()));
  std::ranges::sort(files);
  return files;
}

absl::Status ListBackups(Fiber& fiber, const BackupReadFlags& flags) {
  RETURN_IF_ERROR(ReadSnapshotKey(flags.key_file).status());
  ASSIGN_OR_RETURN(const std::vector<std::string> files, FilesAt(flags.path));
  std::vector<std::vector<std::string>> rows;
  boost::json::array json;
  for (const std::string& file : files) {
    // A directory may have both plain and encrypted backups.
    const bool is_plain = SnapshotFile::Open(fiber, file, "").ok();
    const auto backup = OpenBackupFile(fiber, file, is_plain ? "" : flags.key_file);
    if (!backup.ok()) {
      absl::Status problem = NamingFile(file, backup.status());
      if (file == flags.path) return problem;
      PrintError("backup list", absl::StrCat("skipped ", problem.message()));
      continue;
    }
    const replica::BackupManifest& manifest = backup->manifest();
    std::error_code error;
    const auto bytes = static_cast<int64_t>(std::filesystem::file_size(file, error));
    const std::string created = replica::FormatBackupTime(manifest.created);
    const std::string cluster = absl::StrCat(absl::Hex(manifest.cluster.value()));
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
  return absl::OkStatus();
}

Command AddBackupList(CLI::App& backup) {
  const auto flags = std::make_shared<BackupReadFlags>();
  CLI::App* const app = backup.add_subcommand("list", "List backups, without verifying them");
  app->add_option("PATH", flags->path, "A directory or one backup")->capture_default_str();
  app->add_option("-w,--write-out", flags->format, "Output format: table or json")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  AddKeyFlag(*app, flags->key_file);
  return {app, [flags] {
            return EndBackupCommand(
                "backup list", InFiber([&](Fiber& fiber) { return ListBackups(fiber, *flags); }));
          }};
}

Command AddBackupVerify(CLI::App& backup) {
  const auto flags = std::make_shared<BackupReadFlags>();
  CLI::App* const app =
      backup.add_subcommand("verify", "Check all checksums of a backup, and print its groups");
  app->add_option("FILE", flags->path, "The backup")->required();
  AddKeyFlag(*app, flags->key_file);
  return {app, [flags] {
            const auto read = VerifyBackupFileBlocking(flags->path, flags->key_file);
            if (read.ok()) WriteOutput(flags->path + " is intact: " + DescribeBackup(*read));
            return EndBackupCommand("backup verify", read.status());
          }};
}

}  // namespace

absl::StatusOr<replica::BackupReader> OpenBackupFile(Fiber& fiber, const std::string& path,
                                                     const std::string& key_file) {
  ASSIGN_OR_RETURN(const std::shared_ptr<SnapshotFile> file,
                   SnapshotFile::Open(fiber, path, key_file));
  return replica::BackupReader::Open(
      fiber, [file, offset = uint64_t{0}](Fiber& reading) mutable -> absl::StatusOr<std::string> {
        bbolt::Source& content = file->content();
        std::string bytes(std::min(replica::kBackupRecordBytes, content.size() - offset), '\0');
        if (!bytes.empty()) RETURN_IF_ERROR(content.Read(reading, offset, absl::MakeSpan(bytes)));
        offset += bytes.size();
        return bytes;
      });
}

absl::StatusOr<replica::BackupReader> VerifyBackupFileBlocking(const std::string& path,
                                                               const std::string& key_file) {
  absl::StatusOr<replica::BackupReader> backup;
  RETURN_IF_ERROR(NamingFile(path, InFiber([&](Fiber& fiber) {
                               backup = OpenBackupFile(fiber, path, key_file);
                               return backup.ok() ? backup->Verify(fiber) : backup.status();
                             })));
  return backup;
}

std::string DescribeBackup(const replica::BackupReader& backup) {
  const replica::BackupManifest& manifest = backup.manifest();
  std::vector<std::vector<std::string>> rows;
  for (size_t i = 0; i < manifest.groups.size(); ++i) {
    const replica::BackupGroupSummary& summary = backup.summaries()[i];
    rows.push_back(
        {absl::StrCat(manifest.groups[i].id.value()), KindOfGroup(manifest, manifest.groups[i]),
         absl::StrCat(summary.last_index.value()), replica::FormatBackupTime(summary.last_time),
         FormatBytes(static_cast<int64_t>(summary.bytes))});
  }
  return absl::StrCat(
      manifest.is_offline ? "offline" : "online", " backup of member ",
      absl::Hex(manifest.node.value()), " of cluster ", absl::Hex(manifest.cluster.value()),
      ", created ", replica::FormatBackupTime(manifest.created),
      manifest.timestamp == 0 ? "" : absl::StrCat(", at stamp ", manifest.timestamp), "\n",
      FormatTable({"GROUP", "KIND", "LAST INDEX", "LAST ENTRY", "SIZE"}, rows));
}

int EndBackupCommand(const std::string& what, const absl::Status& status) {
  if (status.ok()) return kExitOk;
  PrintError(what, std::string(status.message()));
  return absl::IsInvalidArgument(status) ? kExitUsage : kExitFailed;
}

std::vector<Command> AddBackup(CLI::App& root) {
  CLI::App* const backup =
      root.add_subcommand("backup", "Create, verify, list and restore backups of a whole cluster");
  backup->require_subcommand(1);
  backup->footer(kBackupFooter);
  return {AddBackupCreate(*backup), AddBackupVerify(*backup), AddBackupList(*backup),
          AddBackupRestore(*backup)};
}

}  // namespace lockstep::cli
