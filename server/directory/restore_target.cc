#include "server/directory/restore_target.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "disk/data_directory.h"
#include "framework/base/status_macros.h"
#include "framework/encryption/key_file.h"
#include "framework/recovery/directory_builder.h"
#include "server/directory/encryption_keys.h"
#include "server/directory/etcd_fence.h"
#include "server/directory/log_place.h"

namespace lockstep::server {
namespace {

// Where older programs kept a restore until it was complete.
constexpr char kOldStagingName[] = "restore.part";

absl::Status CheckIsEmpty(Fiber& fiber, runtime::Disk& disk, const std::string& data_dir) {
  const std::string own[] = {"LOCK", "lost+found", kOldStagingName, kServiceFileName,
                             encryption::kKeysDirectory};
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(fiber, ""));
  for (const std::string& name : names) {
    if (name.starts_with("shard-") || std::ranges::count(own, name) > 0) continue;
    if (name == kEtcdFenceName && !disk.List(fiber, name).ok()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("--data-dir ", data_dir, " is not empty (", name, "): name a new directory"));
  }
  return replica::CheckHasNoMember(fiber, disk);
}

absl::Status RestoreLocked(Fiber& fiber, runtime::Environment& environment,
                           const RestoreTarget& target, replica::NodeConfig& config,
                           encryption::MasterKeys masters, const DirectoryWork& restore) {
  runtime::Disk& disk = environment.disk;
  if (target.is_scratch) masters.current = encryption::RandomKey(environment.random);
  RETURN_IF_ERROR(FenceOutEtcdBlocking(target.data_dir));
  RETURN_IF_ERROR(disk.RemoveDirectory(fiber, kOldStagingName));
  disk.Remove(fiber, kServiceFileName).IgnoreError();
  ASSIGN_OR_RETURN(const PlacedLogs logs,
                   PlaceLogsBlocking(target.data_dir, target.wal_dir, config.shards));
  // An interrupted restore may have had another key.
  RETURN_IF_ERROR(disk.RemoveDirectory(fiber, encryption::kKeysDirectory));
  ASSIGN_OR_RETURN(const encryption::DirectoryCipher cipher,
                   encryption::UnlockAndConvert(fiber, environment, masters, config.node.store_name,
                                                environment.trace));
  if (cipher != nullptr) config.node.log.cipher = cipher.get();
  UseRocksStores([path = target.data_dir] { return path; }, config.node);
  absl::Status status = restore(fiber, environment);
  if (status.ok()) return ClaimForServiceBlocking(target.data_dir, config.node.backup.service);
  const auto identity = replica::ReadIdentity(fiber, disk, replica::ShardPath(ShardId(0)));
  if (replica::IsUnfinishedRestore(identity.status())) {
    replica::ClearUnfinishedDirectory(fiber, disk, config.node, config.shards).IgnoreError();
  }
  return status;
}

}  // namespace

void AddRestoreTargetFlags(CLI::App& app, RestoreTarget& target) {
  app.add_option("--data-dir", target.data_dir,
                 "Data directory to create (default: NAME.lockstep)");
  app.add_option("--name", target.node.name, "This member's name")->capture_default_str();
  app.add_option("--initial-cluster", target.node.initial_cluster,
                 "Initial members: NAME=PEER-URL,... (default: only this member)");
  app.add_option("--initial-advertise-peer-urls", target.node.initial_advertise_peer_urls,
                 "Peer URLs to advertise (default: http://localhost:2380)");
  app.add_option("--initial-cluster-token", target.node.initial_cluster_token,
                 "Token that distinguishes clusters with the same URLs")
      ->capture_default_str();
  app.add_option("--shards", target.node.shards, "Number of shards, as for `serve`")
      ->capture_default_str();
  app.add_option("--wal-dir", target.wal_dir,
                 "Directory for the write-ahead log, as for `serve` (default: inside --data-dir)");
  app.add_option("--encryption-key-file", target.encryption_key_file,
                 "File with the key that encrypts the new data directory, as for `serve`")
      ->check([](const std::string& file) { return file.empty() ? kEmptyKeyFileError : ""; });
}

absl::Status RestoreIntoBlocking(const RestoreTarget& target, replica::NodeConfig& config,
                                 const DirectoryWork& restore) {
  const std::string& path = target.data_dir;
  ASSIGN_OR_RETURN(
      const encryption::MasterKeys masters,
      ReadMasterKeysBlocking({.key_file = target.encryption_key_file}, path, target.wal_dir));
  const auto check_is_empty = [&] {
    return RunOnDirectoryBlocking(path, config.self,
                                  [&](Fiber& fiber, runtime::Environment& environment) {
                                    return CheckIsEmpty(fiber, environment.disk, path);
                                  });
  };
  std::error_code error;
  const bool existed = std::filesystem::exists(path, error);
  // Once before the lock creates a file, and once when no node can write any more.
  if (existed) RETURN_IF_ERROR(check_is_empty());
  ASSIGN_OR_RETURN(const auto lock, disk::DataDirectory::LockBlocking(path));
  RETURN_IF_ERROR(check_is_empty());
  absl::Status status = RunOnDirectoryBlocking(
      path, config.self,
      [&](Fiber& fiber, runtime::Environment& environment) {
        return RestoreLocked(fiber, environment, target, config, masters, restore);
      },
      {config.node.fiber_stack_bytes});
  if (!status.ok() && !existed) std::filesystem::remove_all(path, error);
  return status;
}

absl::Status CheckIsRestored(const std::string& data_dir) {
  std::error_code error;
  if (!std::filesystem::exists(std::filesystem::path(data_dir) / kOldStagingName, error))
    return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("--data-dir ", data_dir,
                   " has a part of a snapshot: `lockstep snapshot restore` did not finish. Run it "
                   "again, or choose another --data-dir"));
}

}  // namespace lockstep::server
