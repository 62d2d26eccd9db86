#include "cli/snapshot_restore.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/command.h"
#include "cli/etcd_fence.h"
#include "cli/log_place.h"
#include "cli/snapshot_file.h"
#include "disk/data_directory.h"
#include "disk/directories.h"
#include "disk/errno_status.h"
#include "disk/posix_disk.h"
#include "framework/base/status_macros.h"
#include "framework/node/initial_cluster.h"
#include "framework/node/seed.h"
#include "framework/store/real_env.h"
#include "framework/store/rocks_store.h"
#include "kv/backup/etcd_import.h"
#include "kv/backup/etcd_snapshot.h"
#include "net/environment.h"

namespace lockstep::cli {
namespace {

namespace files = std::filesystem;

constexpr char kWhat[] = "snapshot restore";
// Where the data is until all of it is there.
constexpr char kUnfinished[] = "restore.part";
constexpr GroupId kKeys(1);

absl::Status FileError(const std::string& what, const std::error_code& error) {
  return absl::UnknownError(absl::StrCat(what, ": ", error.message()));
}

// What there is to know before anything is made.
struct Plan final {
  replica::NodeConfig config;
  std::string data_dir;
  kv::EtcdFacts facts;
};

// The names of some, for a message.
std::string Some(const std::vector<std::string>& names) {
  constexpr size_t kNames = 5;
  const size_t shown = std::min(kNames, names.size());
  const std::string list =
      absl::StrJoin(names.begin(), names.begin() + static_cast<ptrdiff_t>(shown), ", ");
  return shown == names.size() ? list : absl::StrCat(list, " and ", names.size() - shown, " more");
}

absl::Status CheckIsEmpty(const std::string& data_dir) {
  std::error_code error;
  if (!files::exists(data_dir, error)) return absl::OkStatus();
  std::vector<std::string> found;
  for (files::directory_iterator at(data_dir, error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    if (name == kEtcdFenceName && at->is_regular_file(error)) continue;
    if (name != kUnfinished && name != "LOCK" && name != "lost+found") found.push_back(name);
  }
  if (error) return FileError(absl::StrCat("--data-dir ", data_dir), error);
  if (found.empty()) return absl::OkStatus();
  if (files::exists(files::path(data_dir) / kUnfinished, error)) {
    return absl::FailedPreconditionError(
        absl::StrCat("--data-dir ", data_dir,
                     " is what an earlier restore left when it was interrupted: remove it, and run "
                     "this again"));
  }
  std::sort(found.begin(), found.end());
  return absl::FailedPreconditionError(absl::StrCat("--data-dir ", data_dir, " is not empty (",
                                                    Some(found), "): name a new directory"));
}

// The file's name goes with whatever is wrong with it.
absl::Status Named(const std::string& path, const absl::Status& status) {
  if (status.ok() || absl::StrContains(status.message(), path)) return status;
  return absl::Status(status.code(), absl::StrCat(path, ": ", status.message()));
}

// The SHA-256 of the database.
absl::StatusOr<std::string> Examine(Fiber& fiber, const RestoreSettings& settings,
                                    kv::EtcdFacts* facts) {
  ASSIGN_OR_RETURN(const auto file, SnapshotFile::Open(fiber, settings.file, settings.key_file));
  bbolt::Source& content = file->content();
  ASSIGN_OR_RETURN(kv::EtcdSnapshot snapshot, kv::EtcdSnapshot::Open(fiber, content));
  if (!kv::HasDigest(content.size()) && !settings.skips_hash) {
    return absl::DataLossError(
        "there is no SHA-256 at its end: it was cut short, or is the copy of a member's database. "
        "If "
        "it is a copy, restore it with --skip-hash-check");
  }
  ASSIGN_OR_RETURN(const kv::SnapshotDigest digest, kv::ReadDigest(fiber, content));
  if (!settings.skips_hash) RETURN_IF_ERROR(digest.Check());
  ASSIGN_OR_RETURN(*facts, snapshot.ReadFacts(fiber));
  return digest.actual;
}

// One shard of the new member. Suspends.
class ShardRestore final {
 public:
  ShardRestore(const RestoreSettings& settings, const Plan& plan, std::string root)
      : settings_(settings), plan_(plan), root_(std::move(root)) {}

  absl::Status Run(Fiber& fiber, runtime::Environment& environment) {
    const std::string directory = replica::ShardPath(environment.shard);
    const replica::Identity identity = IdentityOf(environment);
    if (environment.shard.value() != kKeys.value() % plan_.config.shards) {
      return replica::ClaimDirectory(fiber, environment.disk, directory, identity).status();
    }
    RETURN_IF_ERROR(environment.disk.CreateDirectory(fiber, directory));
    store::RocksStoreOptions options;
    options.env = store::RealEnv();
    options.path = absl::StrCat(root_, "/", directory, "/state");
    ASSIGN_OR_RETURN(const auto store, store::RocksStore::Open(fiber, options));
    RETURN_IF_ERROR(Import(fiber, *store));
    return replica::SeedGroup(fiber, environment, directory, identity, kKeys, *store);
  }
  // Nothing, but for the shard with the keys.
  const std::optional<kv::Imported>& imported() const { return imported_; }

 private:
  replica::Identity IdentityOf(runtime::Environment& environment) const {
    replica::Identity identity;
    identity.format_version = replica::FormatOf(wire::kProtocolVersion);
    identity.cluster = plan_.config.node.cluster;
    identity.node = plan_.config.self;
    identity.shard_count = plan_.config.shards;
    identity.directory = std::max<uint64_t>(1, environment.random.Draw("directory.id"));
    identity.initial = replica::InitialMembers(plan_.config.node.members, plan_.config.node.names);
    return identity;
  }

  absl::Status Import(Fiber& fiber, machine::OrderedStore& store) {
    ASSIGN_OR_RETURN(const auto file,
                     SnapshotFile::Open(fiber, settings_.file, settings_.key_file));
    ASSIGN_OR_RETURN(kv::EtcdSnapshot snapshot, kv::EtcdSnapshot::Open(fiber, file->content()));
    const std::unique_ptr<machine::GroupStore> rows = store.Group(kKeys);
    ASSIGN_OR_RETURN(imported_,
                     kv::ImportSnapshot(fiber, snapshot, plan_.facts, settings_.bump, *rows));
    return absl::OkStatus();
  }

  const RestoreSettings& settings_;
  const Plan& plan_;
  const std::string root_;
  std::optional<kv::Imported> imported_;
};

absl::StatusOr<kv::Imported> RestoreTo(const std::string& root, const RestoreSettings& settings,
                                       const Plan& plan) {
  const auto open_disk =
      [&](ShardId shard,
          runtime::Offload& offload) -> absl::StatusOr<std::unique_ptr<runtime::Disk>> {
    return disk::PosixDisk::OpenBlocking(offload, root,
                                         absl::StrCat(replica::ShardPath(shard), "/log"));
  };
  net::NodeOptions options;
  options.node = plan.config.self;
  options.shard_count = plan.config.shards;
  options.trace.level_min = runtime::TraceLevel::kError;
  ASSIGN_OR_RETURN(const auto runtime, net::NodeRuntime::Create(options, open_disk));
  std::vector<absl::Status> ends(plan.config.shards);
  kv::Imported imported;
  runtime->Run([&](net::ShardRuntime& shard) {
    runtime::Environment& environment = shard.environment();
    fiber::Scope scope(environment.scheduler);
    scope.Spawn("restore", [&](Fiber& fiber) {
      ShardRestore restore(settings, plan, root);
      ends[environment.shard.value()] = restore.Run(fiber, environment);
      if (restore.imported()) imported = *restore.imported();
      shard.loop().Stop();
    });
    shard.Run();
  });
  for (const absl::Status& end : ends) RETURN_IF_ERROR(end);
  return imported;
}

// The first shard comes last: without it there is no member.
absl::Status Publish(const std::string& root, const std::string& data_dir, uint32_t shards) {
  RETURN_IF_ERROR(FenceOutEtcdBlocking(data_dir));
  std::error_code error;
  for (uint32_t shard = shards; shard-- > 0;) {
    const std::string name = replica::ShardPath(ShardId(shard));
    files::rename(absl::StrCat(root, "/", name), absl::StrCat(data_dir, "/", name), error);
    if (error) return FileError(absl::StrCat("rename ", root, "/", name), error);
  }
  files::remove_all(root, error);
  if (error) return FileError(absl::StrCat("remove ", root), error);
  const int failure = disk::SyncDirectoryAt(AT_FDCWD, data_dir);
  return failure == 0 ? absl::OkStatus() : disk::ErrnoStatus(failure, "sync directory", data_dir);
}

}  // namespace

absl::Status CheckIsRestored(const std::string& data_dir) {
  std::error_code error;
  if (!files::exists(files::path(data_dir) / kUnfinished, error)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "--data-dir ", data_dir,
      " has a part of a snapshot: `lockstep snapshot restore` did not finish. Run it again, "
      "or remove the directory to begin without data"));
}

absl::Status Restore(const RestoreSettings& settings) {
  Plan plan;
  ASSIGN_OR_RETURN(plan.config, replica::ParseMembership(settings.node));
  plan.data_dir = settings.data_dir.empty() ? settings.node.name + ".lockstep" : settings.data_dir;
  RETURN_IF_ERROR(CheckIsEmpty(plan.data_dir));
  RETURN_IF_ERROR(InFiber([&](Fiber& fiber) -> absl::Status {
    const absl::StatusOr<std::string> digest = Examine(fiber, settings, &plan.facts);
    if (!digest.ok()) return Named(settings.file, digest.status());
    // Members that were restored from other files, or not at all, are strangers.
    plan.config.node.cluster =
        replica::SeededCluster(plan.config.node.cluster, absl::StrCat(*digest, " ", settings.bump));
    return absl::OkStatus();
  }));

  std::error_code error;
  const bool was_there = files::exists(plan.data_dir, error);
  ASSIGN_OR_RETURN(auto directory, disk::DataDirectory::LockBlocking(plan.data_dir));
  const std::string root = absl::StrCat(directory->path(), "/", kUnfinished);
  files::remove_all(root, error);
  files::create_directory(root, error);
  if (error) return FileError(absl::StrCat("create ", root), error);
  const absl::StatusOr<PlacedLogs> logs =
      PlaceLogsBlocking(root, settings.wal_dir, plan.config.shards);
  absl::StatusOr<kv::Imported> imported =
      logs.ok() ? RestoreTo(root, settings, plan) : logs.status();
  if (imported.ok()) {
    const absl::Status published = Publish(root, directory->path(), plan.config.shards);
    if (!published.ok()) imported = published;
  }
  if (!imported.ok()) {
    for (uint32_t shard = 0; logs.ok() && shard < logs->locks.size(); ++shard) {
      files::remove_all(logs->locks[shard]->path(), error);
    }
    files::remove_all(was_there ? root : plan.data_dir, error);
    return Named(settings.file, imported.status());
  }
  std::printf("restored %s to %s: member %s of %zu, revision %lld, %llu versions of keys\n",
              settings.file.c_str(), plan.data_dir.c_str(), settings.node.name.c_str(),
              plan.config.node.members.size(), static_cast<long long>(imported->head.revision),
              static_cast<unsigned long long>(imported->versions));
  if (!plan.facts.alarms.empty()) {
    PrintError(
        kWhat,
        "the old cluster had alarms, and the new one has them, too: see `etcdctl alarm list`, and "
        "take them back with `etcdctl alarm disarm`");
  }
  return absl::OkStatus();
}

}  // namespace lockstep::cli
