#include "framework/recovery/restored_groups.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/members/agreement.h"
#include "framework/members/history_keeper.h"
#include "framework/members/keys.h"
#include "framework/node/backup/archive_part.h"
#include "framework/node/backup/placed_backup.h"
#include "framework/recovery/archived_replay.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/offline_context.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/logged_commands.h"
#include "framework/replica/row_segments.h"
#include "framework/wire/codec.h"
#include "lockstep/module.h"

namespace lockstep::replica {
namespace {

using machine::Column;

absl::StatusOr<uint32_t> ReadAgreedVersion(Fiber& fiber, machine::GroupStore& rows,
                                           const GroupSeed& seed) {
  Agreement agreement;
  RETURN_IF_ERROR(agreement.Load(fiber, *rows.Snapshot()));
  uint32_t version = std::max(agreement.version(), seed.hosted ? wire::kHostedGroupsVersion : 0);
  for (const raft::Entry& entry : seed.entries) {
    if (entry.payload) version = std::max(version, VersionProposed(entry.payload).value_or(0));
  }
  return version;
}

// Such a group is part of the first group's service, and may have an outbox.
bool IsPlaced(const GroupSeed& seed) {
  return seed.hosted && seed.hosted->spec.starts_with(kPlacedSpecPrefix);
}

absl::Status MarkRestored(Fiber& fiber, const GroupSeed& seed, bool holds_outbox,
                          machine::StoreTransaction& rows) {
  // Entries must be applied at the version at which the old cluster applied them.
  if (seed.entries.empty() && seed.agreed_version >= kHistoriesVersion)
    rows.Put(Column::kSystem, kAgreedKey, EncodeVersion(seed.agreed_version));
  const raft::Index last = seed.entries.empty() ? seed.applied.index : seed.entries.back().index;
  return EndHistory(fiber, last, holds_outbox, rows);
}

absl::StatusOr<uint64_t> ReadHistoryTag(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const machine::History history, machine::ReadHistory(fiber, view));
  ASSIGN_OR_RETURN(const Lineage lineage, ReadLineage(fiber, view));
  return HistoryTag(history, lineage);
}

absl::Status RecordFork(Fiber& fiber, const GroupSeed& seed, uint64_t ancestor,
                        machine::GroupStore& rows) {
  auto transaction = rows.Begin();
  ASSIGN_OR_RETURN(Lineage lineage, ReadLineage(fiber, *transaction));
  const raft::Term term = seed.entries.empty() ? seed.applied.term : seed.entries.back().term;
  const auto unapplied =
      static_cast<uint64_t>(std::ranges::count_if(seed.entries, IsServiceCommand));
  lineage.AddFork({ancestor, term.value(), lineage.CommandsUpTo(seed.applied.index) + unapplied});
  WriteLineage(lineage, *transaction);
  return CommitWaiting(fiber, rows, std::move(transaction));
}

void CheckSeed(const GroupSeed& seed, const MemberList& members) {
  CHECK_GT(seed.applied.index, raft::Index(0)) << "a member that joins would get no snapshot";
  CHECK_EQ(seed.applied.configuration.voters.size(), members.members.size());
  raft::Index index = seed.applied.index;
  for (const raft::Entry& entry : seed.entries) {
    ++index;
    CHECK_EQ(entry.index, index) << "the log does not follow the state";
    CHECK(entry.kind != raft::EntryKind::kConfiguration) << "the old members would come back";
  }
}

}  // namespace

absl::StatusOr<std::vector<GroupSeed>> RestoredGroups::Restore(Fiber& fiber, const Parts& parts) {
  RestoredGroups restored(parts);
  ArchivedReplay archived(parts.environment, parts.options, restored);
  RETURN_IF_ERROR(restored.Load(fiber, archived));
  RETURN_IF_ERROR(archived.Finish(fiber));
  return restored.Finish(fiber);
}

absl::StatusOr<std::vector<GroupSeed>> RestoredGroups::Finish(Fiber& fiber) {
  for (auto& [id, group] : groups_) {
    RETURN_IF_ERROR(ApplyTail(fiber, group));
    // Without the machine, the service's program may be older than this one. It would ignore a
    // hold.
    const bool excludes_older = group.machine != nullptr || holds_outbox_;
    // A slot marks its cursors only if its new history begins at kLineageVersion.
    const bool is_raised = !group.seed.hosted || (IsPlaced(group.seed) && group.machine != nullptr);
    if (is_raised && excludes_older && parts_.options.protocol_version_max >= kHistoriesVersion) {
      const uint32_t version = group.machine == nullptr
                                   ? kHistoriesVersion
                                   : std::min(kLineageVersion, parts_.options.protocol_version_max);
      group.seed.agreed_version = std::max(group.seed.agreed_version, version);
    }
  }
  uint64_t tag = 0;
  if (Has(parts_.options.group)) {
    ASSIGN_OR_RETURN(tag, ReadHistoryTag(fiber, *Rows(parts_.options.group).Snapshot()));
    const Group& first = groups_.at(parts_.options.group);
    if (first.machine == nullptr && first.seed.agreed_version < kLineageVersion &&
        members_.members.size() > 1) {
      Report(
          "the service's program may be older than 0.6.0, so each restore of this backup with "
          "these "
          "flags shows the same cluster id; for a random id, restore it with --restore-from of a "
          "program built with 0.6.0 or later");
    }
  }
  for (auto& [id, group] : groups_) {
    RETURN_IF_ERROR(
        RecordFork(fiber, group.seed, AncestorKey(manifest().cluster, tag), *group.rows));
  }
  const auto& finish = parts_.options.backup.finish_restore;
  if (finish) RETURN_IF_ERROR(finish(fiber, *this));
  for (const auto& spec : parts_.options.modules) {
    if (!spec->finish_restore) continue;
    Group& first = groups_.at(parts_.options.group);
    auto rows = first.rows->Begin();
    RETURN_IF_ERROR(spec->finish_restore(
        fiber, {*rows, cluster_, first.seed.agreed_version, parts_.report, is_lossless_}));
    RETURN_IF_ERROR(CommitWaiting(fiber, *first.rows, std::move(rows)));
  }
  std::vector<GroupSeed> seeds;
  for (auto& [id, group] : groups_) {
    // A slot checks its key functions against its rows only until MarkRestored raises its protocol.
    if (IsPlaced(group.seed) && group.machine != nullptr)
      RETURN_IF_ERROR(group.machine->Load(fiber, *group.rows->Snapshot()));
    RETURN_IF_ERROR(ReplaceMembers(fiber, group));
    auto transaction = group.rows->Begin();
    transaction->Delete(Column::kSystem, kCopiesKey);
    if (!group.seed.hosted || IsPlaced(group.seed))
      RETURN_IF_ERROR(MarkRestored(fiber, group.seed, holds_outbox_, *transaction));
    RETURN_IF_ERROR(CommitWaiting(fiber, *group.rows, std::move(transaction)));
    if (base::AreCostlyChecksOn()) CheckSeed(group.seed, members_);
    seeds.push_back(std::move(group.seed));
  }
  return seeds;
}

absl::Status RestoredGroups::Add(Fiber& fiber, const BackupGroup& added) {
  machine::OrderedStore& store = parts_.stores.Of(added.id);
  Group& group = groups_[added.id];
  group.seed.group = added.id;
  group.seed.hosted = added.hosted;
  group.rows = store.Group(added.id);
  if (!added.hosted) return absl::OkStatus();
  ASSIGN_OR_RETURN(HostedService service,
                   parts_.options.describe_hosted(*added.hosted, parts_.environment));
  group.machine = std::move(service.machine);
  group.ids = std::move(service.ids);
  if (!service.clock) return absl::OkStatus();
  return RowSegments(added.id, store, *group.rows, CommitWaiting).Open(fiber);
}

absl::Status RestoredGroups::Load(Fiber& fiber, ArchivedReplay& archived) {
  for (const BackupGroup& group : manifest().groups) RETURN_IF_ERROR(Add(fiber, group));
  ASSIGN_OR_RETURN(const std::vector<GroupOptions> fixed, GroupsOf(parts_.options));
  for (const GroupOptions& one : fixed) {
    if (!one.make_machine) continue;
    if (!Has(one.group)) RETURN_IF_ERROR(Add(fiber, {one.group, std::nullopt}));
    groups_.at(one.group).machine = one.make_machine();
  }
  for (;;) {
    ASSIGN_OR_RETURN(std::optional<BackupChunk> chunk, parts_.backup.Next(fiber));
    if (!chunk) return absl::OkStatus();
    if (IsArchivedChunk(*chunk)) {
      RETURN_IF_ERROR(AddArchived(fiber, archived, *std::move(chunk)));
      continue;
    }
    Group& group = groups_.at(chunk->group);
    std::vector<raft::Entry>& tail = group.seed.entries;
    tail.insert(tail.end(), chunk->entries.begin(), chunk->entries.end());
    auto transaction = group.rows->Begin();
    for (const wire::SnapshotRow& row : chunk->rows) {
      const Column column{row.column};
      const bool is_local = column == Column::kSystem && row.key == kSegmentsKey;
      if (!is_local) transaction->Put(column, row.key, row.value);
    }
    RETURN_IF_ERROR(CommitWaiting(fiber, *group.rows, std::move(transaction)));
  }
}

absl::Status RestoredGroups::AddArchived(Fiber& fiber, ArchivedReplay& archived,
                                         BackupChunk chunk) {
  machine::StateMachine* const machine = groups_.at(chunk.group).machine.get();
  if (machine != nullptr) return archived.Add(fiber, *machine, std::move(chunk));
  return absl::FailedPreconditionError(
      "only the service's own program can apply its archive: run that with --restore-from");
}

absl::Status RestoredGroups::ApplyTail(Fiber& fiber, Group& group) {
  GroupSeed& seed = group.seed;
  ASSIGN_OR_RETURN(seed.agreed_version, ReadAgreedVersion(fiber, *group.rows, seed));
  if (seed.agreed_version > parts_.options.protocol_version_max) {
    return TooOldFor(seed.agreed_version, parts_.options.protocol_version_max);
  }
  ASSIGN_OR_RETURN(seed.applied, ReadApplied(fiber, *group.rows));
  if (seed.applied.index == raft::Index(0)) {
    // The new log must not start at 0, or a member that joins later would get no snapshot. Entry 1
    // is always the first leader's no-op.
    seed.applied.index = raft::Index(1);
    seed.applied.term = raft::Term(1);
    if (!seed.entries.empty()) {
      if (seed.entries.front().payload) return absl::DataLossError("a log starts with a command");
      seed.entries.erase(seed.entries.begin());
    }
  }
  // The applier would clear rows that have no applied index.
  RETURN_IF_ERROR(ReplaceMembers(fiber, group));
  if (group.machine == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(const uint32_t version,
                   machine::ReadMachineVersion(fiber, *group.rows->Snapshot()));
  RETURN_IF_ERROR(CheckMachineSupports(*group.machine, seed.group, version));
  RETURN_IF_ERROR(CheckLoggedCommands(*group.machine, seed.agreed_version, seed.entries));
  RETURN_IF_ERROR(ApplyLogTail(fiber, parts_.environment, seed.group, *group.rows, *group.machine,
                               std::exchange(seed.entries, {}), parts_.options.skip_entries,
                               parts_.options.replay));
  ASSIGN_OR_RETURN(seed.applied, ReadApplied(fiber, *group.rows));
  return absl::OkStatus();
}

absl::Status RestoredGroups::ReplaceMembers(Fiber& fiber, Group& group) {
  GroupSeed& seed = group.seed;
  raft::Configuration nodes;
  for (const Member& member : members_.members) nodes.voters.push_back(member.id);
  seed.applied.configuration = group.ids.ReplicasAt(nodes);
  auto transaction = group.rows->Begin();
  transaction->Put(Column::kSystem, kAppliedKey, wire::EncodeSnapshotMeta(seed.applied));
  if (!seed.hosted) transaction->Put(Column::kSystem, kMembersKey, EncodeMemberList(members_));
  // Only the tail needs the old members' sessions.
  if (seed.entries.empty()) {
    transaction->DeleteRange(Column::kSystem, "S", "T");
    transaction->DeleteRange(Column::kSystem, "s", "t");
  }
  return CommitWaiting(fiber, *group.rows, std::move(transaction));
}

absl::StatusOr<std::string> RestoredGroups::Query(Fiber& fiber, GroupId group,
                                                  std::string_view request) {
  machine::StateMachine& machine = *groups_.at(group).machine;
  const auto view = Rows(group).Snapshot();
  RETURN_IF_ERROR(machine.Load(fiber, *view));
  return machine.Query(fiber, request, *view);
}

absl::StatusOr<std::string> RestoredGroups::Apply(Fiber& fiber, GroupId group,
                                                  std::string_view command) {
  Group& target = groups_.at(group);
  RETURN_IF_ERROR(target.machine->Load(fiber, *target.rows->Snapshot()));
  target.seed.applied.index = target.seed.applied.index + 1;
  auto transaction = target.rows->Begin();
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, *transaction));
  // No client has written this command.
  ASSIGN_OR_RETURN(Lineage lineage, ReadLineage(fiber, *transaction));
  ++lineage.other_entries;
  WriteLineage(lineage, *transaction);
  OfflineContext context(*transaction, target.seed.applied, version);
  ASSIGN_OR_RETURN(std::string result, target.machine->Apply(fiber, command, context));
  RETURN_IF_ERROR(CommitWaiting(fiber, *target.rows, std::move(transaction)));
  return result;
}

absl::Status RestoredGroups::SetHostedGroups(Fiber& fiber, const std::vector<HostedGroup>& hosted) {
  for (const BackupGroup& one : manifest().groups) {
    if (!one.hosted || !Has(one.id) ||
        std::ranges::count(hosted, one.id, &HostedGroup::group) > 0) {
      continue;
    }
    Report(absl::StrCat("group ", one.id.value(), " is dropped: the service does not list it"));
    RETURN_IF_ERROR(Rows(one.id).Clear(fiber));
    groups_.erase(one.id);
  }
  for (const HostedGroup& one : hosted) {
    if (Has(one.group)) continue;
    // Only the service can tell whether a placed group is missed.
    if (!IsPlacedGroup(parts_.options, parts_.environment, one)) {
      Report(
          absl::StrCat("group ", one.group.value(), " is empty: the member had not opened it yet"));
    }
    RETURN_IF_ERROR(Add(fiber, {one.group, one}));
    RETURN_IF_ERROR(ApplyTail(fiber, groups_.at(one.group)));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replica
