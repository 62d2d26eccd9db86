#include "framework/node/backup/online_backup.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/sync.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/directory/identity.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/snapshots/snapshot_rows.h"

namespace lockstep::replica {
namespace {

constexpr limits::Tunable<size_t> kBackupChunkBytes{"backup.chunk_bytes", kBackupRecordBytes, 1,
                                                    4096};
// For each of three steps: pinning the placed groups, listing the others, and pinning those.
constexpr Duration kBackupCatchUpTimeout = Seconds(10);
constexpr Duration kBackupRetryPause = Milliseconds(50);

// The groups of one shard, and their chunks on the way to shard 0.
struct ShardBackup final {
  std::map<GroupId, raft::Index> caught_up;
  fiber::Queue<std::string> chunks{1};  // an empty one comes first, when all states are pinned
  absl::Status status;
};

absl::Status BackupUnavailable(const std::string& cause) {
  return absl::UnavailableError(
      cause +
      "; ask another member. If the quorum is lost, stop this member and use "
      "`lockstep backup create --data-dir`");
}

using PinnedCheck = std::function<absl::Status(Fiber&, GroupId, const machine::StoreView&)>;

// The result holds copies, because it runs on other shards.
PinnedCheck MakePinnedCheck(const BackupOptions& options, const BackupManifest& manifest) {
  return [check = options.check_pinned, groups = manifest.groups, timestamp = manifest.timestamp](
             Fiber& fiber, GroupId id, const machine::StoreView& view) {
    if (!check) return absl::OkStatus();
    return check(fiber, *std::ranges::find(groups, id, &BackupGroup::id), view, timestamp);
  };
}

// Runs on the shard's thread.
absl::Status ReadShardForBackup(Fiber& fiber, Shard& shard,
                                const std::map<GroupId, raft::Index>& caught_up,
                                const PinnedCheck& check, const GivePiece& give) {
  std::map<GroupId, std::unique_ptr<machine::StoreView>> views;
  for (const auto& [id, index] : caught_up) {
    Replica* const replica = shard.group(id);
    // The shard may have reopened its store, with an older state.
    if (replica == nullptr || replica->status().awaits_state || replica->status().applied < index) {
      return BackupUnavailable(absl::StrCat("this member is recovering group ", id.value()));
    }
    RETURN_IF_ERROR(replica->CheckReadable());
    views[id] = replica->Snapshot();
  }
  for (const auto& [id, view] : views) RETURN_IF_ERROR(check(fiber, id, *view));
  RETURN_IF_ERROR(give(fiber, ""));
  for (auto& [id, view] : views) {
    RETURN_IF_ERROR(ReadBackupRows(fiber, id, *view, give));
    view.reset();
  }
  return absl::OkStatus();
}

absl::StatusOr<raft::Index> CatchUpForBackup(Fiber& fiber, GroupClient group, MonoTime deadline) {
  auto applied = group.Ask(
      fiber, deadline, [deadline](Fiber& serving, Replica& replica) -> absl::StatusOr<raft::Index> {
        RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
        return replica.status().applied;
      });
  if (applied.ok()) return applied;
  return BackupUnavailable(
      absl::StrCat("group ", group.group().value(), " has no leader that this member can reach"));
}

// Sets the manifest's timestamp, and returns the placed groups that are pinned at it.
absl::StatusOr<std::vector<BackupGroup>> PrepareAndPin(Fiber& fiber, GroupModules& modules,
                                                       BackupPins& pins, BackupManifest& manifest,
                                                       MonoTime deadline) {
  std::vector<BackupGroup> pinned;
  const PlacedBackup* const placed = modules.manager().placed_backup();
  for (Duration pause = kBackupRetryPause;; pause += kBackupRetryPause) {
    ASSIGN_OR_RETURN(manifest.timestamp, modules.PrepareBackup(fiber, deadline));
    if (placed == nullptr || manifest.timestamp == 0) return pinned;
    const std::vector<PlacedGroup> groups = placed->locate();
    const absl::Status reached = pins.Pin(fiber, groups, manifest.timestamp, deadline);
    const absl::Status complete = placed->check(pins.descriptions(), manifest.timestamp);
    if (complete.ok()) {
      for (const PlacedGroup& one : groups) {
        const GroupId id = one.hosted.group;
        if (!pins.descriptions().contains(id)) continue;
        const bool is_first = id == modules.client().group();
        pinned.push_back({id, is_first ? std::nullopt : std::optional(one.hosted)});
      }
      return pinned;
    }
    if (fiber.now() + 2 * pause >= deadline) return reached.ok() ? complete : reached;
    fiber.SleepFor(pause);
  }
}

// The placed groups come first, so that the other nodes are needed for the shortest time.
absl::StatusOr<BackupManifest> PlanOnlineBackup(Fiber& fiber, runtime::Environment& environment,
                                                GroupClient& client, const NodeOptions& options,
                                                const ShardDirectory& directory, BackupPins& pins) {
  MonoTime deadline = fiber.now() + kBackupCatchUpTimeout;
  ASSIGN_OR_RETURN(const Identity identity,
                   ReadIdentity(fiber, environment.disk, ShardPath(environment.shard)));
  BackupManifest manifest;
  manifest.id = environment.random.Draw("backup.id");
  manifest.service = options.backup.service;
  manifest.cluster = identity.cluster;
  manifest.node = identity.node;
  manifest.shards = identity.shard_count;
  manifest.created = environment.clock.Wall();
  RETURN_IF_ERROR(CatchUpForBackup(fiber, client, deadline).status());
  GroupModules& modules = GroupModules::OfNode(client);
  const auto pinned = PrepareAndPin(fiber, modules, pins, manifest, deadline);
  if (!pinned.ok()) return BackupUnavailable(std::string(pinned.status().message()));
  deadline = fiber.now() + kBackupCatchUpTimeout;
  ASSIGN_OR_RETURN(const std::vector<GroupOptions> fixed, GroupsOf(options));
  for (const GroupOptions& one : fixed) {
    if (!pins.descriptions().contains(one.group))
      manifest.groups.push_back({one.group, std::nullopt});
  }
  ASSIGN_OR_RETURN(const std::vector<HostedGroup> hosted, client.Hosted(fiber, deadline));
  for (const HostedGroup& one : hosted) {
    if (!IsPlacedGroup(options, environment, one)) {
      manifest.groups.push_back({one.group, one});
    } else if (modules.manager().placed_backup() == nullptr) {
      return absl::FailedPreconditionError(
          "the service places groups, so its BackupOptions need `prepare` and `placed`");
    }
  }
  std::ranges::sort(manifest.groups, {}, [&](const BackupGroup& group) {
    return std::pair(directory.ShardOf(group.id), group.id);
  });
  manifest.groups.insert(manifest.groups.begin(), pinned->begin(), pinned->end());
  ASSIGN_OR_RETURN(const auto members, client.Members(fiber, deadline));
  manifest.members = *members;
  manifest.public_cluster = client.PublicCluster(identity.cluster);
  return manifest;
}

absl::Status PinAndWrite(Fiber& fiber, runtime::Environment& environment, ShardDirectory& directory,
                         const NodeOptions& options, BackupPins& pins, const BackupOutput& output) {
  GroupClient client(environment, directory, options.group);
  ASSIGN_OR_RETURN(const BackupManifest manifest,
                   PlanOnlineBackup(fiber, environment, client, options, directory, pins));
  const MonoTime deadline = fiber.now() + kBackupCatchUpTimeout;
  std::map<ShardId, ShardBackup> shards;
  for (const BackupGroup& group : manifest.groups) {
    if (pins.descriptions().contains(group.id)) continue;
    ASSIGN_OR_RETURN(shards[directory.ShardOf(group.id)].caught_up[group.id],
                     CatchUpForBackup(fiber, client.Of(group.id), deadline));
  }
  fiber::Scope readers(environment.scheduler);
  for (auto& entry : shards) {
    readers.Spawn("backup.shard", [&, id = entry.first, &shard = entry.second](Fiber& own) {
      const auto read = [&directory, id, groups = shard.caught_up,
                         check = MakePinnedCheck(options.backup, manifest)](
                            Fiber& there, const machine::StoreView&, const GivePiece& give) {
        return ReadShardForBackup(there, *directory.slot(id).shard, groups, check, give);
      };
      GroupClient any = client.Of(shard.caught_up.begin()->first);
      shard.status = any.ReadState(own, read, [&](Fiber& taking, std::string chunk) {
        shard.chunks.Push(taking, std::move(chunk));
      });
      shard.chunks.Close();
    });
  }
  for (auto& [id, shard] : shards) {
    if (!shard.chunks.Pop(fiber)) return shard.status;
  }
  if (fiber.now() > deadline) return BackupUnavailable("this member did not catch up in time");
  BackupWriter writer(output);
  RETURN_IF_ERROR(writer.Begin(fiber, manifest));
  for (const BackupGroup& group : manifest.groups) {
    if (pins.descriptions().contains(group.id)) RETURN_IF_ERROR(pins.Copy(fiber, group.id, writer));
  }
  for (auto& [id, shard] : shards) {
    while (const auto chunk = shard.chunks.Pop(fiber)) RETURN_IF_ERROR(writer.Add(fiber, *chunk));
    RETURN_IF_ERROR(shard.status);
  }
  return writer.Finish(fiber);
}

}  // namespace

absl::Status ReadBackupRows(Fiber& fiber, GroupId group, const machine::StoreView& view,
                            const GivePiece& give, std::optional<size_t> chunk_bytes) {
  const size_t bytes = chunk_bytes.value_or(kBackupChunkBytes());
  for (RowPlace place;; fiber.Yield()) {
    BackupChunk chunk{group};
    ASSIGN_OR_RETURN(chunk.rows, ReadSnapshotRows(fiber, view, bytes, place));
    if (chunk.rows.empty()) return absl::OkStatus();
    RETURN_IF_ERROR(give(fiber, EncodeBackupChunk(chunk)));
  }
}

absl::Status WriteOnlineBackup(Fiber& fiber, runtime::Environment& environment,
                               ShardDirectory& directory, const NodeOptions& options,
                               const BackupOutput& output) {
  if (options.mirror != nullptr)
    return absl::FailedPreconditionError("this node is a standby: back up its primary");
  Shard* const shard = directory.slot(environment.shard).shard;
  if (shard == nullptr) return BackupUnavailable("this member is starting");
  BackupPins pins(environment, shard->calls());
  absl::Status status = PinAndWrite(fiber, environment, directory, options, pins, output);
  pins.Release(fiber);
  return status;
}

}  // namespace lockstep::replica
