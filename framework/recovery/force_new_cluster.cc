#include "framework/recovery/force_new_cluster.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/recovery/backup_pipe.h"
#include "framework/recovery/offline_backup.h"
#include "framework/recovery/restore.h"
#include "framework/recovery/trial_restore.h"

namespace lockstep::replica {
namespace {

static_assert(kRescueFileName == kSealedRescueName);

absl::StatusOr<BackupReader> OpenRescueFile(Fiber& fiber, runtime::Disk& disk) {
  ASSIGN_OR_RETURN(const std::shared_ptr<runtime::File> file,
                   disk.Open(fiber, kRescueFileName, runtime::OpenMode::kReadMedium));
  return BackupReader::Open(
      fiber, [file, offset = uint64_t{0}](Fiber& reading) mutable -> absl::StatusOr<std::string> {
        std::string bytes(kBackupRecordBytes, '\0');
        ASSIGN_OR_RETURN(const size_t count, file->Read(reading, offset, absl::MakeSpan(bytes)));
        offset += count;
        bytes.resize(count);
        return bytes;
      });
}

absl::Status WriteRescueFile(Fiber& fiber, runtime::Disk& disk, StoppedMember& member) {
  ASSIGN_OR_RETURN(const auto file, disk.Open(fiber, kRescueFileName, runtime::OpenMode::kCreate));
  uint64_t offset = 0;
  RETURN_IF_ERROR(member.WriteBackup(fiber, [&](Fiber& writing, std::string_view bytes) {
    return file->Write(writing, std::exchange(offset, offset + bytes.size()),
                       {bytes.data(), bytes.size()});
  }));
  RETURN_IF_ERROR(file->DataSync(fiber));
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, ""));
  // The file is about to become the only copy.
  ASSIGN_OR_RETURN(BackupReader written, OpenRescueFile(fiber, disk));
  return written.Verify(fiber);
}

absl::Status RemoveRescueFile(Fiber& fiber, runtime::Disk& disk) {
  // A process that was killed may have left the new identity in the page cache only.
  RETURN_IF_ERROR(disk.SyncDirectory(fiber, ShardPath(ShardId(0))));
  ASSIGN_OR_RETURN(const bool exists, disk.Exists(fiber, kRescueFileName));
  if (exists) RETURN_IF_ERROR(disk.Remove(fiber, kRescueFileName));
  return disk.SyncDirectory(fiber, "");
}

absl::StatusOr<Identity> SurvivorIdentity(const BackupManifest& manifest) {
  const Member* const listed = manifest.members.FindAny(manifest.node);
  if (listed == nullptr) {
    return absl::FailedPreconditionError(
        "this member had not received the cluster's data yet; use another member or a backup");
  }
  Identity identity;
  identity.cluster = RestoredCluster(manifest.cluster, absl::StrCat(manifest.id));
  identity.node = manifest.node;
  identity.shard_count = manifest.shards;
  identity.initial = {{listed->id, listed->name, listed->peers, {}, false, {}}};
  return identity;
}

// A replay may differ, and a service may refuse a member that lacks some or all of its groups. That
// shows only once the logs are applied, and must show before the directory changes.
absl::Status TryRestore(Fiber& fiber, runtime::Environment& environment, const NodeOptions& options,
                        StoppedMember& member) {
  const BackupManifest& manifest = member.manifest();
  const RecoveryReport ignore = [](const std::string&) {};
  return PipeBackup(
      fiber, std::bind_front(&StoppedMember::WriteBackup, &member), [&](BackupReader& backup) {
        return FillTemporaryStore(
            fiber, environment, options, [&](Fiber& own, const ShardStores& stores) {
              return RestoredGroups::Restore(own, {environment, options, stores, backup,
                                                   manifest.cluster, manifest.members, ignore});
            });
      });
}

// Returns false if the member needs no recovery.
absl::StatusOr<bool> SaveSurvivor(Fiber& fiber, runtime::Environment& environment,
                                  const NodeOptions& options, LoneMember lone) {
  RETURN_IF_ERROR(RemoveRescueFile(fiber, environment.disk));
  ASSIGN_OR_RETURN(const auto member, StoppedMember::Open(fiber, environment, options));
  if (lone == LoneMember::kKeep && member->is_alone() && !member->has_diverged() &&
      !options.backup.holds_outbox)
    return false;
  RETURN_IF_ERROR(SurvivorIdentity(member->manifest()).status());
  RETURN_IF_ERROR(CheckCanRestore(environment, options, member->manifest()));
  absl::Status written = TryRestore(fiber, environment, options, *member);
  SealedDisk disk(environment.disk, NodeCipherOf(options.log), environment.random);
  if (written.ok()) written = WriteRescueFile(fiber, disk, *member);
  if (written.ok()) return true;
  RemoveRescueFile(fiber, environment.disk).IgnoreError();
  const char* const advice = absl::IsResourceExhausted(written)
                                 ? "; free space, or write a backup to another disk with `lockstep "
                                   "backup create --data-dir`"
                                 : "";
  return absl::Status(written.code(),
                      absl::StrCat(written.message(), advice, "; the data is unchanged"));
}

absl::Status RebuildSurvivor(Fiber& fiber, runtime::Environment& environment,
                             const NodeOptions& options, const RecoveryReport& report) {
  SealedDisk disk(environment.disk, NodeCipherOf(options.log), environment.random);
  ASSIGN_OR_RETURN(BackupReader backup, OpenRescueFile(fiber, disk));
  ASSIGN_OR_RETURN(const Identity identity, SurvivorIdentity(backup.manifest()));
  std::vector<RemovedMember> removed;
  const auto remove = [&](const Member& member) {
    if (member.id != identity.node) removed.push_back({member, {}});
  };
  for (const RemovedMember& earlier : backup.manifest().members.removed) remove(earlier.member);
  for (const Member& member : backup.manifest().members.members) remove(member);
  return ReplaceWithBackup(fiber, environment, options, identity, removed, backup, report);
}

}  // namespace

absl::StatusOr<bool> ForceNewCluster(Fiber& fiber, runtime::Environment& environment,
                                     const NodeOptions& options, const RecoveryReport& report,
                                     LoneMember lone) {
  runtime::Disk& disk = environment.disk;
  const absl::Status claimed = ReadIdentity(fiber, disk, ShardPath(ShardId(0))).status();
  if (absl::IsNotFound(claimed)) return false;
  ASSIGN_OR_RETURN(const bool has_file, disk.Exists(fiber, kRescueFileName));
  if (!IsUnfinishedRestore(claimed) || !has_file) {
    RETURN_IF_ERROR(claimed);
    ASSIGN_OR_RETURN(const bool is_saved, SaveSurvivor(fiber, environment, options, lone));
    if (!is_saved) return false;
  }
  const absl::Status rebuilt = RebuildSurvivor(fiber, environment, options, report);
  if (!rebuilt.ok()) {
    return absl::Status(rebuilt.code(), absl::StrCat(rebuilt.message(), "; keep ", kRescueFileName,
                                                     " in the data directory, which has the data"));
  }
  RETURN_IF_ERROR(RemoveRescueFile(fiber, disk));
  return true;
}

}  // namespace lockstep::replica
