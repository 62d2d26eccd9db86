#include "framework/node/storage/lost_tail.h"

#include "absl/strings/str_cat.h"

namespace lockstep::replica {

absl::Status CheckLogCoversOutcomes(const std::map<GroupId, RecoveredGroup>& groups,
                                    OutcomeJournal& journal, const std::string& shard_directory,
                                    bool has_peers) {
  for (const auto& [id, group] : groups) {
    const raft::Index last = group.snapshot.index + group.entries.size();
    const raft::Index applied = journal.LastApplied(id);
    if (group.hard_state.abstains || applied <= last) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        shard_directory, "/log has lost its end: group ", id.value(), " has applied entry ",
        applied.value(), ", but its log ends at ", last.value(), "; ",
        has_peers ? "replace this member, and keep this directory until the new one is ready"
                  : "restore a backup, or accept the loss",
        " (docs/operations/storage.md, \"The end of the log\")"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::replica
