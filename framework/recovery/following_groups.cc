#include "framework/recovery/following_groups.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/machine/machine_version.h"
#include "framework/machine/purgeable_store.h"
#include "framework/members/agreement.h"
#include "framework/members/keys.h"
#include "framework/recovery/archived_replay.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/new_cluster.h"
#include "framework/recovery/restore.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/outcome_records.h"

namespace lockstep::replica {

absl::StatusOr<FollowingGroups::Promoted> FollowingGroups::Restore(
    Fiber& fiber, const RestoredGroups::Parts& parts, const BackupSequel& sequel) {
  RestoredGroups restored(parts);
  ArchivedReplay archived(parts.environment, parts.options, restored);
  RETURN_IF_ERROR(restored.Load(fiber, archived));
  FollowingGroups following(restored, archived);
  RETURN_IF_ERROR(following.Load(fiber));
  ASSIGN_OR_RETURN(const SequelEnd end, sequel(fiber, following));
  RETURN_IF_ERROR(archived.Finish(fiber));
  RETURN_IF_ERROR(following.End(fiber, end));
  ASSIGN_OR_RETURN(std::vector<GroupSeed> seeds, restored.Finish(fiber));
  return Promoted{std::move(seeds), restored.cluster_};
}

// The members may have begun with different backups, so nothing of this one may show from here on.
absl::Status FollowingGroups::End(Fiber& fiber, const SequelEnd& end) {
  groups_.manifest_.id = end.id;
  groups_.manifest_.timestamp = end.timestamp;
  groups_.is_lossless_ = end.is_lossless;
  groups_.holds_outbox_ |= !end.is_lossless;
  std::string ends = absl::StrCat(end.id);
  for (auto& [id, group] : groups_.groups_) {
    ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, ReadApplied(fiber, *group.rows));
    absl::StrAppend(&ends, " ", id.value(), ":", applied.index.value());
    auto transaction = group.rows->Begin();
    ASSIGN_OR_RETURN(const auto members,
                     transaction->Get(fiber, machine::Column::kSystem, kMembersKey));
    if (members && id == groups_.parts_.options.group) {
      ASSIGN_OR_RETURN(groups_.manifest_.members, DecodeMemberList(*members));
    }
    // The hashes are current only if no entry has followed the backup.
    transaction->Delete(machine::Column::kSystem, kHashesKey);
    transaction->Delete(machine::Column::kSystem, kTailOutcomesKey);
    RETURN_IF_ERROR(CommitWaiting(fiber, *group.rows, std::move(transaction)));
  }
  groups_.cluster_ = RestoredCluster(groups_.cluster_, ends);
  SucceedMembers(groups_.manifest_, groups_.members_);
  return absl::OkStatus();
}

absl::Status FollowingGroups::Load(Fiber& fiber) {
  for (auto& [id, group] : groups_.groups_) {
    if (group.machine == nullptr) continue;
    RETURN_IF_ERROR(ReadPosition(fiber, id));
    const Position& position = positions_.at(id);
    // An idle group would show this only at the promotion.
    const uint32_t newest = groups_.parts_.options.protocol_version_max;
    if (position.agreed_version > newest) return TooOldFor(position.agreed_version, newest);
    RETURN_IF_ERROR(CheckMachineSupports(*group.machine, id, position.machine_version));
    RETURN_IF_ERROR(group.machine->Load(fiber, *group.rows->Snapshot()));
  }
  return absl::OkStatus();
}

absl::Status FollowingGroups::ReadPosition(Fiber& fiber, GroupId group) {
  ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, ReadApplied(fiber, groups_.Rows(group)));
  const auto view = groups_.Rows(group).Snapshot();
  Agreement agreement;
  RETURN_IF_ERROR(agreement.Load(fiber, *view));
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, *view));
  positions_[group] = {applied.index, agreement.version(), version};
  return absl::OkStatus();
}

absl::Status FollowingGroups::AddGroup(Fiber& fiber, const BackupGroup& group) {
  const RestoredGroups::Parts& parts = groups_.parts_;
  groups_.manifest_.groups.push_back(group);
  if (groups_.Has(group.id)) return absl::OkStatus();
  RETURN_IF_ERROR(CheckCanRestore(parts.environment, parts.options, groups_.manifest_));
  return groups_.Add(fiber, group);
}

absl::Status FollowingGroups::Apply(Fiber& fiber, BackupChunk chunk) {
  const GroupId group = chunk.group;
  is_applying_ = true;
  RETURN_IF_ERROR(groups_.AddArchived(fiber, archived_, std::move(chunk)));
  // Another group's waiting entries may have been applied too. They show with its next chunk.
  RETURN_IF_ERROR(ReadPosition(fiber, group));
  is_applying_ = false;
  applied_.WakeAll();
  // A backlog must not starve the readers.
  fiber.Yield();
  return absl::OkStatus();
}

absl::Status FollowingGroups::PurgeFiles(Fiber& fiber) {
  for (const auto& store : groups_.parts_.stores.stores)
    RETURN_IF_ERROR(machine::PurgeStoreFiles(fiber, *store, kNoDeadline));
  return absl::OkStatus();
}

Mirror::Position FollowingGroups::PositionOf(GroupId group) const {
  const auto found = positions_.find(group);
  return found == positions_.end() ? Position() : found->second;
}

bool FollowingGroups::AwaitApplied(Fiber& fiber, GroupId group, raft::Index index,
                                   MonoTime deadline) {
  while (PositionOf(group).applied < index) {
    if (!applied_.Wait(fiber, deadline)) return false;
  }
  return true;
}

absl::StatusOr<std::string> FollowingGroups::Query(Fiber& fiber, GroupId group,
                                                   std::string_view request, MonoTime deadline) {
  while (is_applying_) {
    if (!applied_.Wait(fiber, deadline))
      return absl::UnavailableError("the standby is applying its primary's entries");
  }
  return groups_.groups_.at(group).machine->Query(fiber, request, *Snapshot(group));
}

std::unique_ptr<machine::StoreView> FollowingGroups::Snapshot(GroupId group) {
  return groups_.Rows(group).Snapshot();
}

absl::Status RestoreAndFollow(Fiber& fiber, runtime::Environment& environment,
                              const NodeOptions& options, BackupReader& backup,
                              const BackupSequel& sequel, const RecoveryReport& report) {
  ASSIGN_OR_RETURN(Identity identity, NewIdentity(fiber, environment, options, 0));
  RETURN_IF_ERROR(CheckCanRestore(environment, options, backup.manifest()));
  if (backup.manifest().members.Find(environment.node) != nullptr) {
    return absl::AlreadyExistsError(
        "the cluster that archives there has this member already. If it has lost its data, replace "
        "it without --standby-of. Otherwise give the standby another --initial-cluster-token");
  }
  const MemberList members = InitialList(identity.initial);
  const auto fill = [&](Fiber& filling,
                        const ShardStores& stores) -> absl::StatusOr<std::vector<GroupSeed>> {
    ASSIGN_OR_RETURN(
        FollowingGroups::Promoted promoted,
        FollowingGroups::Restore(
            filling, {environment, options, stores, backup, identity.cluster, members, report},
            sequel));
    identity.cluster = promoted.cluster;
    return std::move(promoted.seeds);
  };
  return BuildDirectory(fiber, environment, options, identity, fill);
}

}  // namespace lockstep::replica
