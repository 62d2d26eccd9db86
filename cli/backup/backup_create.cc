// `lockstep backup create`: online from a running node, or offline from a data directory.
#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/backup/backup_command.h"
#include "cli/backup/snapshot_file.h"
#include "cli/client_command.h"
#include "cli/printed_text.h"
#include "disk/data_directory.h"
#include "framework/base/status_macros.h"
#include "framework/node/admin_service.h"
#include "framework/recovery/offline_backup.h"
#include "server/admin/backup_download.h"
#include "server/directory/log_place.h"
#include "server/directory/node_directory.h"

namespace lockstep::cli {
namespace {

constexpr char kBackupCreate[] = "backup create";

struct BackupCreateFlags final {
  std::string file;
  std::string key_file;
  ClientOptions client;
  std::string data_dir;
  std::string service;
};

absl::Status WriteOffline(Fiber& fiber, runtime::Environment& environment,
                          const BackupCreateFlags& flags,
                          const std::optional<docs::SecretKey>& key) {
  const auto identity =
      replica::ReadIdentity(fiber, environment.disk, replica::ShardPath(ShardId(0)));
  if (absl::IsNotFound(identity.status())) {
    return absl::NotFoundError("it is not the data directory of a Lockstep node");
  }
  RETURN_IF_ERROR(identity.status());
  RETURN_IF_ERROR(server::CheckLogsBlocking(flags.data_dir, identity->shard_count));
  const std::string recorded = server::ReadServiceBlocking(flags.data_dir);
  const std::string service = flags.service.empty() ? recorded : flags.service;
  if (service.empty()) {
    return absl::InvalidArgumentError(
        "it does not name its service: add --service kv, --service hub or --service other");
  }
  if (!recorded.empty() && service != recorded) {
    return absl::InvalidArgumentError("its service is '" + recorded + "': leave out --service");
  }
  replica::NodeOptions options;
  if (service != replica::kUnnamedService) options.backup.service = service;
  server::UseRocksStores([&] { return flags.data_dir; }, options);
  ASSIGN_OR_RETURN(const auto member, replica::StoppedMember::Open(fiber, environment, options));
  ASSIGN_OR_RETURN(auto file, disk::OutputFile::CreateBlocking(flags.file));
  SnapshotOutput output(std::move(file), key);
  RETURN_IF_ERROR(member->WriteBackup(
      fiber, [&](Fiber&, std::string_view bytes) { return output.AppendBlocking(bytes); }));
  return output.CommitBlocking();
}

absl::Status CreateOffline(const BackupCreateFlags& flags,
                           const std::optional<docs::SecretKey>& key) {
  ASSIGN_OR_RETURN(const auto lock, disk::DataDirectory::LockForReadingBlocking(flags.data_dir));
  RETURN_IF_ERROR(NamingFile(
      flags.data_dir,
      server::RunOnDirectoryBlocking(flags.data_dir, NodeId(),
                                     [&](Fiber& fiber, runtime::Environment& environment) {
                                       return WriteOffline(fiber, environment, flags, key);
                                     })));
  ASSIGN_OR_RETURN(const auto backup, VerifyBackupFileBlocking(flags.file, flags.key_file));
  WriteOutput("saved " + flags.file + ": " + DescribeBackup(backup));
  PrintError(kBackupCreate,
             "warning: this member may have lagged; writes after a group's last entry are missing");
  return absl::OkStatus();
}

// Verifies the stream while it arrives, so a bad one never replaces an older backup.
absl::Status SaveDownload(Fiber& fiber, const replica::BackupInput& download,
                          const std::string& path, SnapshotOutput& output) {
  const auto copy = [&](Fiber& reading) -> absl::StatusOr<std::string> {
    ASSIGN_OR_RETURN(std::string bytes, download(reading));
    RETURN_IF_ERROR(output.AppendBlocking(bytes));
    return bytes;
  };
  ASSIGN_OR_RETURN(replica::BackupReader backup, replica::BackupReader::Open(fiber, copy));
  RETURN_IF_ERROR(backup.Verify(fiber));
  RETURN_IF_ERROR(output.CommitBlocking());
  WriteOutput("saved " + path + ": " + DescribeBackup(backup));
  return absl::OkStatus();
}

int CreateBackup(const BackupCreateFlags& flags) {
  const auto key = ReadSnapshotKey(flags.key_file);
  if (!key.ok()) return EndBackupCommand(kBackupCreate, key.status());
  if (!flags.data_dir.empty()) return EndBackupCommand(kBackupCreate, CreateOffline(flags, *key));
  return RunClient(kBackupCreate, flags.client, [&](Fiber& fiber, Client& client) -> int {
    bool is_reached = false;
    for (size_t endpoint = 0; endpoint < client.endpoints().size(); ++endpoint) {
      auto file = disk::OutputFile::CreateBlocking(flags.file);
      if (!file.ok()) return EndBackupCommand(kBackupCreate, file.status());
      SnapshotOutput output(*std::move(file), *key);
      const auto download = server::RequestBackup(fiber, client, endpoint, is_reached);
      const absl::Status saved =
          download.ok() ? SaveDownload(fiber, *download, flags.file, output) : download.status();
      if (saved.ok()) return kExitOk;
      PrintError(kBackupCreate, absl::StrCat(client.endpoints()[endpoint], ": ", saved.message()));
    }
    return is_reached ? kExitFailed : kExitUnreachable;
  });
}

}  // namespace

Command AddBackupCreate(CLI::App& backup) {
  const auto flags = std::make_shared<BackupCreateFlags>();
  CLI::App* const app = backup.add_subcommand(
      "create", "Back up a running cluster, or the data directory of a stopped member");
  app->add_option("FILE", flags->file, "The backup; replaced when the new one is complete")
      ->required();
  AddClientFlags(*app, flags->client);
  AddKeyFlag(*app, flags->key_file);
  app->add_option("--data-dir", flags->data_dir,
                  "Directory of a stopped member to read instead of --endpoints; needs no quorum");
  app->add_option("--service", flags->service,
                  "With --data-dir: kv, hub, other, or the name of your service (default: as "
                  "recorded in the directory)");
  return {app, [flags] { return CreateBackup(*flags); }};
}

}  // namespace lockstep::cli
