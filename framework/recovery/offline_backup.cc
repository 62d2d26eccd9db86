#include "framework/recovery/offline_backup.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/log/log_names.h"
#include "framework/log/log_recovery.h"
#include "framework/members/keys.h"
#include "framework/node/backup/online_backup.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/node/directory/group_records.h"
#include "framework/node/directory/recorded_history.h"
#include "framework/node/encryption/node_cipher.h"
#include "framework/node/encryption/sealed_disk.h"
#include "framework/node/storage/lost_tail.h"
#include "framework/raft/configuration.h"
#include "framework/recovery/log_tail.h"
#include "framework/replica/outcome_journal.h"
#include "framework/replica/row_segments.h"
#include "framework/replica/snapshot_store.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

constexpr limits::Tunable<size_t> kBackupLogChunkBytes{"backup.log_chunk_bytes", kBackupRecordBytes,
                                                       1, 4096};

// Returns null if the member stopped before it created the store.
absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenStoppedStore(
    Fiber& fiber, runtime::Environment& environment, const NodeOptions& options,
    const std::string& shard_path) {
  if (!options.store_reader.open) return options.open_store(fiber, environment, shard_path);
  const std::string path = PathIn(shard_path, options.store_name);
  ASSIGN_OR_RETURN(const bool exists, environment.disk.Exists(fiber, path));
  if (!exists) return nullptr;
  return options.store_reader.open(fiber, environment, path);
}

absl::StatusOr<RecoveredLog> ReadStoppedLog(Fiber& fiber, runtime::Disk& disk,
                                            const LogIdentity& identity,
                                            const runtime::Cipher* cipher) {
  const std::string path = PathIn(ShardPath(identity.shard), "log");
  absl::StatusOr<RecoveredLog> log = ExamineLog(fiber, disk, path, identity, cipher);
  if (!absl::IsDataLoss(log.status())) return log;
  return absl::DataLossError(absl::StrCat(
      log.status().message(),
      "; use another member or a backup. To keep what precedes the corruption, start this member "
      "once without --force-new-cluster, which cuts the log there, and try again"));
}

std::string OutcomesOfTail(GroupOutcomes known, const std::vector<raft::Entry>& tail) {
  if (tail.empty() || known == GroupOutcomes()) return {};
  known.DropUpTo(tail.front().index - 1);
  return EncodeTailOutcomes({tail.back().index, std::move(known)});
}

// A recovery changes the cluster's id, so a token that is left in a configuration expires.
absl::Status CheckAcceptsDiverged(const BackupManifest& manifest, GroupId group, uint64_t index,
                                  const ReplayOptions& options) {
  const std::string token = absl::StrCat("diverged:", absl::Hex(manifest.cluster.value()), ":",
                                         absl::Hex(manifest.node.value()));
  if (std::ranges::count(options.accepted, token) > 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the state of this member has diverged (group ", group.value(), ", index ", index,
      "); use another member or a backup. To use it anyway, whatever clients were told, add "
      "--accept-replay ",
      token, " (docs/operations/divergence.md)"));
}

}  // namespace

StoppedMember::StoppedMember(runtime::Environment& environment, const NodeOptions& options)
    : disk_(environment.disk, NodeCipherOf(options.log), environment.random),
      environment_(disk_.In(environment)) {}

absl::StatusOr<std::unique_ptr<StoppedMember>> StoppedMember::Open(
    Fiber& fiber, runtime::Environment& environment, const NodeOptions& options) {
  ASSIGN_OR_RETURN(const Identity identity,
                   ReadIdentity(fiber, environment.disk, ShardPath(ShardId(0))));
  std::unique_ptr<StoppedMember> member(new StoppedMember(environment, options));
  BackupManifest& manifest = member->manifest_;
  manifest.id = environment.random.Draw("backup.id");
  manifest.service = options.backup.service;
  manifest.cluster = identity.cluster;
  manifest.public_cluster =
      ReadPublicClusterId(fiber, member->disk_, ShardPath(ShardId(0)), identity.cluster);
  manifest.node = identity.node;
  manifest.shards = identity.shard_count;
  manifest.created = environment.clock.Wall();
  manifest.is_offline = true;
  manifest.members = InitialList(identity.initial);
  for (uint32_t shard = 0; shard < identity.shard_count; ++shard) {
    RETURN_IF_ERROR(member->OpenShard(fiber, options, ShardId(shard)));
  }
  const std::vector<Member>& members = manifest.members.members;
  member->is_alone_ &= members.size() == 1 && members.front().id == identity.node;
  return member;
}

absl::Status StoppedMember::OpenShard(Fiber& fiber, const NodeOptions& options, ShardId shard) {
  runtime::Disk& disk = environment_.disk;
  const std::string path = ShardPath(shard);
  ASSIGN_OR_RETURN(const Identity identity, ReadIdentity(fiber, disk, path));
  RETURN_IF_ERROR(
      CheckKeyFitsFormat(identity.format_version, NodeCipherOf(options.log) != nullptr));
  const uint32_t format = BaseFormat(identity.format_version);
  if (format > FormatOf(options.protocol_version_max) || format < Identity::kFormatVersionMin) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory has format version ", format,
                     ", which this program cannot read; use the program that wrote it"));
  }
  ASSIGN_OR_RETURN(
      RecoveredLog log,
      ReadStoppedLog(fiber, disk, {manifest_.cluster, manifest_.node, shard}, options.log.cipher));
  ASSIGN_OR_RETURN(stores_.emplace_back(), OpenStoppedStore(fiber, environment_, options, path));
  GroupRecords records(disk, path);
  RETURN_IF_ERROR(records.Load(fiber));
  OutcomeJournal journal(environment_, path);
  if (options.replay.is_guarded) journal.Load(fiber);
  const absl::Status covers = CheckLogCoversOutcomes(log.groups, journal.groups(), path);
  // Not an error: this may be the best copy that is left.
  if (!covers.ok()) {
    environment_.trace.Emit(runtime::TraceLevel::kError, "recovery.log_incomplete",
                            {{"error", covers.message()}});
  }
  std::map<GroupId, std::optional<HostedGroup>> found;
  // If the log files are lost, only the store has the first group.
  if (options.group.value() % manifest_.shards == shard.value()) found[options.group];
  for (const auto& [id, recovered] : log.groups) found[id];
  for (const HostedGroup& one : records.groups()) found[one.group] = one;
  for (const auto& [id, hosted] : found) {
    Group& group = groups_[id];
    group.shard_path = path;
    RETURN_IF_ERROR(OpenGroup(fiber, id, stores_.back().get(), std::move(log.groups[id]), group));
    if (hosted && group.rows == nullptr && IsPlacedGroup(options, environment_, *hosted)) {
      // A replica that has moved away or is arriving has no state, and must not pass for an empty
      // one.
      SnapshotStore snapshots(disk, PathIn(path, "snapshots"));
      if (group.is_staged
              ? absl::IsNotFound(snapshots.Read(fiber, id, group.applied.index).status())
              : group.entries.empty())
        continue;
    }
    if (group.applied.index == raft::Index(0)) {
      if (!hosted && group.entries.empty()) continue;
      std::vector<NodeId>& voters = group.applied.configuration.voters;
      for (const Member& member : identity.initial) voters.push_back(member.id);
      if (hosted) voters = hosted->voters;
    }
    if (const uint64_t index = journal.Of(id).run.outvoted.index; index != 0) {
      RETURN_IF_ERROR(CheckAcceptsDiverged(manifest_, id, index, options.replay));
      has_diverged_ = true;
    }
    manifest_.groups.push_back({id, hosted});
    group.outcomes = OutcomesOfTail(journal.Of(id), group.entries);
    if (!hosted) RETURN_IF_ERROR(ReadMembers(fiber, identity, id, group));
    is_alone_ &= raft::Members(group.applied.configuration).size() == 1;
    for (const raft::Entry& entry : group.entries) {
      is_alone_ &= entry.kind != raft::EntryKind::kConfiguration;
    }
  }
  return absl::OkStatus();
}

absl::Status StoppedMember::OpenGroup(Fiber& fiber, GroupId id, machine::OrderedStore* store,
                                      RecoveredGroup log, Group& group) {
  if (store != nullptr) {
    ASSIGN_OR_RETURN(group.rows, OpenGroupRows(fiber, *store, id));
    ASSIGN_OR_RETURN(group.applied, ReadApplied(fiber, *group.rows));
  }
  group.is_staged = group.applied.index < log.snapshot.index;
  // Rows without an applied index are the remains of an interrupted snapshot installation.
  if (group.is_staged || group.applied.index == raft::Index(0)) group.rows.reset();
  if (group.is_staged) group.applied = log.snapshot;
  const size_t applied = group.applied.index - log.snapshot.index;
  // A repaired log may end before the state, or have entries that a later leader replaced.
  if (applied > log.entries.size()) return absl::OkStatus();
  if (applied > 0 && log.entries[applied - 1].term != group.applied.term) return absl::OkStatus();
  group.entries.assign(log.entries.begin() + static_cast<ptrdiff_t>(applied), log.entries.end());
  return absl::OkStatus();
}

absl::Status StoppedMember::VisitStagedRows(
    Fiber& fiber, GroupId id, const Group& group,
    const std::function<absl::Status(const BackupChunk&)>& visit) {
  SnapshotStore snapshots(environment_.disk, PathIn(group.shard_path, "snapshots"));
  const auto reader = snapshots.Read(fiber, id, group.applied.index);
  if (absl::IsNotFound(reader.status())) {
    return absl::DataLossError(absl::StrCat("this member has lost the state of group ", id.value(),
                                            "; use another member or a backup"));
  }
  RETURN_IF_ERROR(reader.status());
  RETURN_IF_ERROR((*reader)->ReadBegin(fiber).status());
  for (;;) {
    ASSIGN_OR_RETURN(std::optional<wire::SnapshotChunk> chunk, (*reader)->ReadChunk(fiber));
    if (!chunk) return absl::OkStatus();
    RETURN_IF_ERROR(visit({id, std::move(chunk->rows)}));
  }
}

absl::Status StoppedMember::ReadMembers(Fiber& fiber, const Identity& identity, GroupId id,
                                        const Group& group) {
  constexpr machine::Column kSystem = machine::Column::kSystem;
  std::optional<std::string> stored;
  if (group.rows != nullptr) {
    ASSIGN_OR_RETURN(stored, group.rows->Snapshot()->Get(fiber, kSystem, kMembersKey));
  } else if (group.is_staged) {
    RETURN_IF_ERROR(VisitStagedRows(fiber, id, group, [&](const BackupChunk& chunk) {
      for (const wire::SnapshotRow& row : chunk.rows) {
        if (machine::Column{row.column} == kSystem && row.key == kMembersKey) stored = row.value;
      }
      return absl::OkStatus();
    }));
  }
  MemberList list = InitialList(identity.initial);
  if (stored) {
    ASSIGN_OR_RETURN(list, DecodeMemberList(*stored));
  }
  ApplyMemberChanges(group.entries, group.applied.configuration, list);
  // Every group has a list, and only that of the first group changes.
  if (list.version >= manifest_.members.version) manifest_.members = std::move(list);
  return absl::OkStatus();
}

absl::Status StoppedMember::WriteBackup(Fiber& fiber, const BackupOutput& output) {
  BackupWriter writer(output);
  RETURN_IF_ERROR(writer.Begin(fiber, manifest_));
  const auto add = [&](const BackupChunk& chunk) {
    return writer.Add(fiber, EncodeBackupChunk(chunk));
  };
  for (const BackupGroup& one : manifest_.groups) {
    const Group& group = groups_.at(one.id);
    if (group.is_staged) RETURN_IF_ERROR(VisitStagedRows(fiber, one.id, group, add));
    if (group.rows != nullptr) {
      RETURN_IF_ERROR(ReadBackupRows(fiber, one.id, *group.rows->Snapshot(),
                                     std::bind_front(&BackupWriter::Add, &writer)));
    }
    if (!group.outcomes.empty()) {
      constexpr auto kColumn = static_cast<uint8_t>(machine::Column::kSystem);
      RETURN_IF_ERROR(add({one.id, {{kColumn, std::string(kTailOutcomesKey), group.outcomes}}}));
    }
    for (auto next = group.entries.begin(); next != group.entries.end();) {
      BackupChunk chunk{one.id};
      for (size_t bytes = 0; next != group.entries.end() && bytes < kBackupLogChunkBytes();
           ++next) {
        bytes += next->bytes();
        chunk.entries.push_back(WithoutMemberChange(*next));
      }
      RETURN_IF_ERROR(add(chunk));
    }
  }
  return writer.Finish(fiber);
}

}  // namespace lockstep::replica
