#include "framework/recovery/combined_backup.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/members/lineage.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// Raft's order: the greater log has every committed entry of the other.
using CopyEnd = std::pair<raft::Term, raft::Index>;

struct ScannedBackup final {
  const BackupSource* source = nullptr;
  BackupManifest manifest{};
  std::map<GroupId, CopyEnd> ends{};
};

struct NewestCopy final {
  const ScannedBackup* backup = nullptr;
  CopyEnd end;
  std::string members;  // the value of kCopiesKey
};

absl::Status ScanBackup(Fiber& fiber, BackupReader& backup, ScannedBackup& scanned) {
  scanned.manifest = backup.manifest();
  for (const BackupGroup& group : scanned.manifest.groups) scanned.ends[group.id] = {};
  for (;;) {
    ASSIGN_OR_RETURN(const std::optional<BackupChunk> chunk, backup.Next(fiber));
    if (!chunk) return absl::OkStatus();
    CopyEnd& end = scanned.ends[chunk->group];
    for (const wire::SnapshotRow& row : chunk->rows) {
      if (machine::Column{row.column} != machine::Column::kSystem || row.key != kAppliedKey)
        continue;
      ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, wire::DecodeSnapshotMeta(row.value));
      end = {applied.term, applied.index};
    }
    if (!chunk->entries.empty()) end = {chunk->entries.back().term, chunk->entries.back().index};
  }
}

absl::StatusOr<BackupManifest> CombineManifests(const std::vector<ScannedBackup>& all,
                                                const std::map<GroupId, NewestCopy>& newest) {
  BackupManifest combined = all.front().manifest;
  combined.groups.clear();
  combined.timestamp = 0;
  for (const ScannedBackup& one : all) {
    const BackupManifest& manifest = one.manifest;
    if (manifest.cluster != combined.cluster || manifest.service != combined.service ||
        AreOtherHistories(manifest.members, combined.members)) {
      return absl::FailedPreconditionError(
          "the backups are of different clusters; compare them with `lockstep backup list`");
    }
    combined.id = base::Checksum64(BigEndian64(manifest.id), combined.id);
    combined.is_offline |= manifest.is_offline;
    if (manifest.members.version > combined.members.version) combined.members = manifest.members;
    for (const BackupGroup& group : manifest.groups) {
      if (newest.at(group.id).backup == &one) combined.groups.push_back(group);
    }
  }
  if (combined.is_offline) return combined;
  return absl::FailedPreconditionError("each online backup is complete; restore only one of them");
}

absl::Status CopyNewest(Fiber& fiber, BackupReader& backup, const ScannedBackup& scanned,
                        const std::map<GroupId, NewestCopy>& newest, BackupWriter& writer) {
  if (backup.manifest().id != scanned.manifest.id)
    return absl::AbortedError("a backup was replaced during the restore; try again");
  for (std::set<GroupId> begun;;) {
    ASSIGN_OR_RETURN(std::optional<BackupChunk> chunk, backup.Next(fiber));
    if (!chunk) return absl::OkStatus();
    const NewestCopy& copy = newest.at(chunk->group);
    if (copy.backup != &scanned) continue;
    if (begun.insert(chunk->group).second) {
      chunk->rows.push_back(
          {static_cast<uint8_t>(machine::Column::kSystem), std::string(kCopiesKey), copy.members});
    }
    RETURN_IF_ERROR(writer.Add(fiber, EncodeBackupChunk(*chunk)));
  }
}

}  // namespace

absl::Status CombineBackups(Fiber& fiber, const std::vector<BackupSource>& sources,
                            const BackupUse& use) {
  CHECK(!sources.empty());
  if (sources.size() == 1) return sources.front()(fiber, use);
  std::vector<ScannedBackup> all;
  for (const BackupSource& source : sources) {
    all.push_back({&source});
    RETURN_IF_ERROR(
        source(fiber, [&](BackupReader& backup) { return ScanBackup(fiber, backup, all.back()); }));
  }
  std::ranges::sort(all, {}, [](const ScannedBackup& one) { return one.manifest.id; });
  std::map<GroupId, NewestCopy> newest;
  for (const ScannedBackup& one : all) {
    for (const auto& [group, end] : one.ends) {
      NewestCopy& copy = newest[group];
      if (one.manifest.is_offline) copy.members += BigEndian64(one.manifest.node.value());
      if (copy.backup != nullptr && end <= copy.end) continue;
      copy.backup = &one;
      copy.end = end;
    }
  }
  ASSIGN_OR_RETURN(const BackupManifest manifest, CombineManifests(all, newest));
  if (base::AreCostlyChecksOn()) {
    CHECK_EQ(manifest.groups.size(), newest.size()) << "a group is missing or listed twice";
    for (const ScannedBackup& one : all) {
      for (const auto& [group, end] : one.ends) {
        CHECK(end <= newest.at(group).backup->ends.at(group))
            << "a group would be restored from an older copy than the backups have";
      }
    }
  }
  const auto write = [&](Fiber& own, const BackupOutput& output) -> absl::Status {
    BackupWriter writer(output);
    RETURN_IF_ERROR(writer.Begin(own, manifest));
    for (const ScannedBackup& one : all) {
      RETURN_IF_ERROR((*one.source)(
          own, [&](BackupReader& backup) { return CopyNewest(own, backup, one, newest, writer); }));
    }
    return writer.Finish(own);
  };
  return PipeBackup(fiber, write, use);
}

absl::StatusOr<std::set<NodeId>> MembersWithCopy(Fiber& fiber, RestoredGroups& groups,
                                                 GroupId group) {
  ASSIGN_OR_RETURN(const auto row,
                   groups.Rows(group).Snapshot()->Get(fiber, machine::Column::kSystem, kCopiesKey));
  if (!row) return std::set<NodeId>{groups.manifest().node};
  std::set<NodeId> members;
  for (std::string_view rest = *row; rest.size() >= sizeof(uint64_t);
       rest.remove_prefix(sizeof(uint64_t)))
    members.emplace(ReadBigEndian64(rest));
  return members;
}

}  // namespace lockstep::replica
