#include "framework/recovery/directory_builder.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/fiber/sync.h"
#include "framework/log/log_names.h"
#include "framework/node/directory/group_records.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/node/encryption/sealed_directory.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/recovery/kept_files.h"
#include "framework/recovery/trial_restore.h"
#include "framework/replica/store_space.h"

namespace lockstep::replica {
namespace {

constexpr Duration kSpaceCheckPause = Milliseconds(100);

absl::Status RemoveFileOrDirectory(Fiber& fiber, runtime::Disk& disk, const std::string& path) {
  return disk.Remove(fiber, path).ok() ? absl::OkStatus() : disk.RemoveDirectory(fiber, path);
}

// The directory stays: it may be a link or a mount point, and this process may hold its lock.
absl::Status EmptyDirectory(Fiber& fiber, runtime::Disk& disk, const std::string& path) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(fiber, path));
  for (const std::string& name : names) {
    if (name == "LOCK" || name == "lost+found") continue;
    RETURN_IF_ERROR(RemoveFileOrDirectory(fiber, disk, PathIn(path, name)));
  }
  return disk.SyncDirectory(fiber, path);
}

// A node waits for space on a full disk, but a restore must fail.
absl::Status RunWhileThereIsSpace(Fiber& fiber, const ShardStores& shards,
                                  const std::function<absl::Status(Fiber&)>& work) {
  absl::Status status;
  fiber::Event done;
  fiber::Scope scope(fiber.scheduler());
  scope.Spawn("restore.fill", [&](Fiber& own) {
    status = work(own);
    done.Set();
  });
  const auto is_full = [&] {
    return std::ranges::any_of(shards.stores, [](const auto& store) { return LacksSpace(*store); });
  };
  while (!done.Wait(fiber, fiber.now() + kSpaceCheckPause) && !is_full()) {
  }
  if (!is_full()) return status;
  return absl::ResourceExhaustedError("the disk is full; free space and run the command again");
}

absl::StatusOr<std::vector<GroupSeed>> BuildStores(Fiber& fiber,
                                                   std::vector<runtime::Environment>& environments,
                                                   const NodeOptions& options,
                                                   const FillStores& fill) {
  ShardStores shards;
  for (runtime::Environment& environment : environments) {
    ASSIGN_OR_RETURN(shards.stores.emplace_back(),
                     options.open_store(fiber, environment, ShardPath(environment.shard)));
  }
  std::vector<GroupSeed> seeds;
  const auto fill_and_flush = [&](Fiber& own) -> absl::Status {
    ASSIGN_OR_RETURN(seeds, fill(own, shards));
    for (const auto& store : shards.stores) RETURN_IF_ERROR(store->Flush(own));
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(RunWhileThereIsSpace(fiber, shards, fill_and_flush));
  return seeds;
}

absl::Status FinishShard(Fiber& fiber, runtime::Environment& plain, Identity identity,
                         const std::vector<GroupSeed>& all_seeds, const NodeCipher* cipher) {
  SealedDisk disk(plain.disk, cipher, plain.random);
  runtime::Environment environment = disk.In(plain);
  const std::string path = ShardPath(environment.shard);
  std::vector<GroupSeed> seeds;
  std::vector<HostedGroup> hosted;
  identity.format_version = Identity::kFormatVersionMin;
  for (const GroupSeed& seed : all_seeds) {
    identity.format_version = std::max(identity.format_version, FormatOf(seed.agreed_version));
    if (seed.group.value() % identity.shard_count != environment.shard.value()) continue;
    seeds.push_back(seed);
    if (seed.hosted) hosted.push_back(*seed.hosted);
  }
  if (!hosted.empty()) RETURN_IF_ERROR(GroupRecords(environment.disk, path).Add(fiber, hosted));
  RETURN_IF_ERROR(SeedLog(fiber, environment, path, identity.cluster, seeds, cipher));
  RETURN_IF_ERROR(environment.disk.SyncDirectory(fiber, path));
  identity.format_version = FormatWithEncryption(identity.format_version, cipher != nullptr);
  identity.directory = std::max<uint64_t>(1, environment.random.Draw("directory.id"));
  return ReplaceIdentity(fiber, environment.disk, path, identity);
}

}  // namespace

absl::Status CheckHasNoMember(Fiber& fiber, runtime::Disk& disk) {
  ASSIGN_OR_RETURN(const bool is_rescuing, disk.Exists(fiber, kRescueFileName));
  const absl::Status first = ReadIdentity(fiber, disk, ShardPath(ShardId(0))).status();
  if (!is_rescuing && IsUnfinishedRestore(first)) return absl::OkStatus();
  bool has_data = is_rescuing || !absl::IsNotFound(first);
  // A member that has lost only its IDENTITY still has data.
  ASSIGN_OR_RETURN(const std::vector<std::string> shards, disk.List(fiber, ""));
  for (const std::string& shard : shards) {
    if (!shard.starts_with("shard-")) continue;
    ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(fiber, shard));
    has_data |= std::ranges::any_of(names, [](const std::string& name) {
      return name != "log" && !name.starts_with(kIdentityName);
    });
  }
  if (!has_data) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the data directory is not empty: it has a member's data; name a new directory");
}

absl::Status ClearUnfinishedDirectory(Fiber& fiber, runtime::Disk& disk, const NodeOptions& options,
                                      uint32_t shards) {
  for (uint32_t shard = 0;; ++shard) {
    const std::string path = ShardPath(ShardId(shard));
    ASSIGN_OR_RETURN(const bool exists, disk.Exists(fiber, path));
    if (!exists) return disk.SyncDirectory(fiber, "");
    ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(fiber, path));
    for (const std::string& name : names) {
      if (name == "log" || name == options.store_name) {
        RETURN_IF_ERROR(EmptyDirectory(fiber, disk, PathIn(path, name)));
      } else if (!name.starts_with(kIdentityName) && !name.starts_with(kBackupMountPrefix)) {
        RETURN_IF_ERROR(RemoveFileOrDirectory(fiber, disk, PathIn(path, name)));
      }
    }
    // An earlier attempt may have had more shards.
    RETURN_IF_ERROR(shard < shards ? disk.SyncDirectory(fiber, path)
                                   : disk.RemoveDirectory(fiber, path));
  }
}

absl::Status FillTemporaryStore(Fiber& fiber, runtime::Environment& environment,
                                const NodeOptions& options, const FillStores& fill) {
  const std::string path = PathIn(ShardPath(ShardId(0)), "trial");
  const auto run = [&]() -> absl::Status {
    RETURN_IF_ERROR(environment.disk.CreateDirectory(fiber, path));
    ShardStores shards;
    ASSIGN_OR_RETURN(shards.stores.emplace_back(), options.open_store(fiber, environment, path));
    return RunWhileThereIsSpace(fiber, shards,
                                [&](Fiber& own) { return fill(own, shards).status(); });
  };
  RETURN_IF_ERROR(environment.disk.RemoveDirectory(fiber, path));
  absl::Status status = run();
  status.Update(environment.disk.RemoveDirectory(fiber, path));
  return status;
}

absl::Status BuildDirectory(Fiber& fiber, runtime::Environment& environment,
                            const NodeOptions& options, const Identity& identity,
                            const FillStores& fill) {
  runtime::Disk& disk = environment.disk;
  std::vector<runtime::Environment> shards(identity.shard_count, environment);
  // Shard 0 is marked first and finished last, so it tells the state of the whole directory.
  for (uint32_t i = 0; i < identity.shard_count; ++i) {
    shards[i].node = identity.node;
    shards[i].shard = ShardId(i);
    RETURN_IF_ERROR(disk.CreateDirectory(fiber, ShardPath(ShardId(i))));
    RETURN_IF_ERROR(disk.SyncDirectory(fiber, ""));
    RETURN_IF_ERROR(ReplaceIdentity(fiber, disk, ShardPath(ShardId(i)), std::nullopt));
  }
  RETURN_IF_ERROR(ClearUnfinishedDirectory(fiber, disk, options, identity.shard_count));
  ASSIGN_OR_RETURN(const std::vector<GroupSeed> seeds, BuildStores(fiber, shards, options, fill));
  for (uint32_t i = identity.shard_count; i-- > 0;) {
    RETURN_IF_ERROR(FinishShard(fiber, shards[i], identity, seeds, NodeCipherOf(options.log)));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replica
