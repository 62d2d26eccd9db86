#include "framework/node/storage/lost_tail.h"

#include "absl/strings/str_cat.h"
#include "framework/log/log_recovery.h"
#include "framework/log/sync_mark.h"

namespace lockstep::replica {

absl::Status CheckLogCoversOutcomes(const std::map<GroupId, RecoveredGroup>& groups,
                                    const ShardOutcomes& outcomes,
                                    const std::string& shard_directory) {
  const RecoveredGroup absent;
  for (const auto& [id, known] : outcomes) {
    const auto found = groups.find(id);
    const RecoveredGroup& group = found == groups.end() ? absent : found->second;
    const raft::Index last = group.snapshot.index + group.entries.size();
    const raft::Index applied = LastApplied(outcomes, id);
    if (group.hard_state.abstains || applied <= last) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(shard_directory, "/log has lost its end: group ", id.value(),
                     " has applied entry ", applied.value(), ", but its log ends at ", last.value(),
                     "; keep this directory, and replace the member. If it is the only one, "
                     "restore a backup, or move ",
                     shard_directory,
                     "/outcomes away to go on without those writes"
                     " (docs/operations/storage.md, \"The end of the log\")"));
  }
  return absl::OkStatus();
}

absl::Status CheckUnmarkedLog(Fiber& fiber, runtime::Environment& environment,
                              const LogOptions& options, const ShardOutcomes& outcomes,
                              const std::string& shard_directory) {
  const LogIdentity identity{options.cluster, environment.node, environment.shard};
  if (outcomes.empty() ||
      ReadSyncMark(fiber, environment.disk, options.directory, identity).batch > 0)
    return absl::OkStatus();
  const absl::StatusOr<RecoveredLog> log =
      ExamineLog(fiber, environment.disk, options.directory, identity, options.cipher);
  // Recovery reports or repairs any other fault.
  return log.ok() ? CheckLogCoversOutcomes(log->groups, outcomes, shard_directory)
                  : absl::OkStatus();
}

}  // namespace lockstep::replica
