// `lockstep backup create`: online from a running node, or offline from a data directory.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/backup/backup_command.h"
#include "cli/backup/clear_backup.h"
#include "cli/backup/snapshot_file.h"
#include "cli/client_command.h"
#include "cli/printed_text.h"
#include "cli/progress_bar.h"
#include "disk/data_directory.h"
#include "framework/base/status_macros.h"
#include "framework/node/admin_service.h"
#include "framework/recovery/offline_backup.h"
#include "kv/cluster/backup.h"
#include "net/system_devices.h"
#include "server/admin/backup_download.h"
#include "server/backups/locations.h"
#include "server/directory/encryption_keys.h"
#include "server/directory/log_place.h"
#include "server/directory/node_directory.h"

namespace lockstep::cli {
namespace {

constexpr char kBackupCreate[] = "backup create";
// A node drops a download that is not read for 30 s, and a throttled target can take longer.
constexpr Duration kTargetStall = Seconds(20);
constexpr int kRestartsAfterStallMax = 2;

struct BackupCreateFlags final {
  std::string file;
  std::string key_file;
  ClientOptions client;
  std::string data_dir;
  std::string encryption_key_file;
  std::vector<std::string> previous_key_files;
  std::string service;
  std::vector<std::string> accepted_replays;
};

// The size is unknown until the end, so the progress line has no percentage.
absl::Status SaveBackup(Fiber& fiber, const server::BackupDevices& devices, const std::string& path,
                        const backups::Key& key, const backups::Producer& produce) {
  ASSIGN_OR_RETURN(const server::BackupLocation location, server::Locate(fiber, devices, path));
  ProgressBar progress("saved");
  uint64_t saved = 0;
  const auto count = [&](Fiber& own, const replica::BackupOutput& output) {
    return produce(own, [&](Fiber& writing, std::string_view bytes) {
      progress.ShowBytes(saved += bytes.size(), 0);
      return output(writing, bytes);
    });
  };
  net::SystemRandom random;
  return backups::Store(fiber, *location.target, location.name, key, random, count);
}

absl::Status WriteOffline(Fiber& fiber, runtime::Environment& environment,
                          const BackupCreateFlags& flags,
                          const std::optional<crypto::SecretKey>& key,
                          const runtime::Cipher* cipher) {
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
  options.log.cipher = cipher;
  options.replay.accepted = flags.accepted_replays;
  if (service != replica::kUnnamedService) options.backup.service = service;
  if (service == system::kServiceName) options.describe_hosted = system::DescribeGroup;
  server::UseRocksStores([&] { return flags.data_dir; }, options);
  ASSIGN_OR_RETURN(const auto member, replica::StoppedMember::Open(fiber, environment, options));
  return SaveBackup(fiber, server::BackupDevices::Of(environment), flags.file, key,
                    [&](Fiber& own, const replica::BackupOutput& output) {
                      return member->WriteBackup(own, output);
                    });
}

absl::Status CreateOffline(const BackupCreateFlags& flags,
                           const std::optional<crypto::SecretKey>& key) {
  ASSIGN_OR_RETURN(const auto lock, disk::DataDirectory::LockForReadingBlocking(flags.data_dir));
  const auto cipher = server::UnlockForReadingBlocking(flags.data_dir, flags.encryption_key_file,
                                                       flags.previous_key_files);
  RETURN_IF_ERROR(NamingFile(flags.data_dir, cipher.status()));
  RETURN_IF_ERROR(NamingFile(
      flags.data_dir,
      server::RunOnDirectoryBlocking(
          flags.data_dir, NodeId(), [&](Fiber& fiber, runtime::Environment& environment) {
            return WriteOffline(fiber, environment, flags, key, cipher->get());
          })));
  ASSIGN_OR_RETURN(const auto backup, VerifyBackupBlocking(flags.file, key));
  WriteOutput("saved " + flags.file + ": " + backup.description);
  PrintError(kBackupCreate,
             "warning: this member may have lagged; writes after a group's last entry are missing");
  if (*cipher != nullptr && !key) WarnOfClearBackup(kBackupCreate);
  if (backup.manifest.service == system::kServiceName &&
      std::ranges::count(backup.manifest.groups, system::kSystemGroup, &replica::BackupGroup::id) >
          0) {
    PrintError(kBackupCreate,
               "warning: partitions that are only on other members are not included; back up every "
               "survivor, and restore the files together");
  }
  return absl::OkStatus();
}

// Verifies the stream while it arrives, so a bad one never replaces an older backup. Returns the
// backup's description.
absl::StatusOr<std::string> CopyDownload(Fiber& fiber, const replica::BackupInput& download,
                                         const replica::BackupOutput& output) {
  const auto copy = [&](Fiber& reading) -> absl::StatusOr<std::string> {
    ASSIGN_OR_RETURN(std::string bytes, download(reading));
    RETURN_IF_ERROR(output(reading, bytes));
    return bytes;
  };
  ASSIGN_OR_RETURN(replica::BackupReader backup, replica::BackupReader::Open(fiber, copy));
  return DescribeBackup(fiber, backup);
}

int CreateOnline(const std::string& path, const backups::Key& key, Fiber& fiber, Client& client) {
  bool is_reached = false;
  int restarts = 0;
  const size_t first = client.Choose(fiber, client.deadline()).endpoint;
  for (size_t failed = 0; failed < client.size();) {
    const size_t endpoint = (first + failed) % client.size();
    bool has_stalled = false;
    absl::StatusOr<std::string> received = std::string();
    absl::Status written;
    const auto receive = [&](Fiber& own, const replica::BackupOutput& output) {
      const auto write = [&](Fiber& writing, std::string_view bytes) {
        const MonoTime began = writing.now();
        written = output(writing, bytes);
        has_stalled = has_stalled || writing.now() - began > kTargetStall;
        return written;
      };
      const auto download = server::RequestBackup(own, client, endpoint, is_reached);
      received = download.ok() ? CopyDownload(own, *download, write) : download.status();
      return received.status();
    };
    const absl::Status saved =
        SaveBackup(fiber, {client.loop().devices(), client.loop().offload()}, path, key, receive);
    if (saved.ok()) WriteOutput("saved " + path + ": " + *received);
    if (saved.ok() && !key) WarnIfMemberIsEncrypted(fiber, kBackupCreate, client, endpoint);
    // Another endpoint does not help if the target has failed.
    if (received.ok() || !written.ok()) return EndBackupCommand(kBackupCreate, saved);
    PrintError(kBackupCreate, absl::StrCat(client.endpoints()[endpoint], ": ", saved.message()));
    if (!has_stalled || ++restarts > kRestartsAfterStallMax) ++failed;
  }
  return is_reached ? kExitFailed : kExitUnreachable;
}

int CreateBackup(const BackupCreateFlags& flags) {
  const auto key = ReadKeyForOutput(flags.key_file, flags.file);
  if (!key.ok()) return EndBackupCommand(kBackupCreate, key.status());
  if (!flags.data_dir.empty()) return EndBackupCommand(kBackupCreate, CreateOffline(flags, *key));
  return RunClient(kBackupCreate, flags.client, std::bind_front(CreateOnline, flags.file, *key));
}

}  // namespace

Command AddBackupCreate(CLI::App& backup) {
  const auto flags = std::make_shared<BackupCreateFlags>();
  CLI::App* const app = backup.add_subcommand(
      "create", "Back up a running cluster, or the data directory of a stopped member");
  app->add_option("FILE", flags->file, "Path or S3 URL; replaced when the new backup is complete")
      ->required();
  AddClientFlags(*app, flags->client);
  AddKeyFlag(*app, flags->key_file);
  app->add_option("--data-dir", flags->data_dir,
                  "Directory of a stopped member to read instead of --endpoints; needs no quorum");
  app->add_option("--encryption-key-file", flags->encryption_key_file,
                  "With --data-dir: file with the key of that directory, as for `serve`")
      ->needs("--data-dir");
  app->add_option("--previous-encryption-key-file", flags->previous_key_files,
                  "Files with earlier keys, for a directory whose key rotation has not begun")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->needs("--encryption-key-file");
  app->add_option("--service", flags->service,
                  "With --data-dir: kv, hub, other, or the name of your service (default: as "
                  "recorded in the directory)");
  app->add_option(
         "--accept-replay", flags->accepted_replays,
         "With --data-dir: token from the refusal of a diverged member; backs it up anyway")
      ->allow_extra_args(false);
  return {app, [flags] { return CreateBackup(*flags); }};
}

}  // namespace lockstep::cli
