#include "framework/recovery/archived_replay.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/node/backup/archive_part.h"
#include "framework/node/backup/seed.h"
#include "framework/recovery/log_tail.h"
#include "framework/replica/entry_decision.h"
#include "framework/replica/group_build.h"
#include "framework/replica/replay_check.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// Nothing would notice if another program decided such a command anew.
absl::Status CheckCommandsWithoutOutcome(GroupId group, const ArchivedEntries& archived,
                                         const ReplayOptions& options) {
  const uint64_t writer = archived.outcomes.run.build;
  const std::string token = BuildToken(options.build);
  if (options.build == 0 || writer == options.build ||
      std::ranges::contains(options.accepted, token))
    return absl::OkStatus();
  const auto unverified = std::ranges::find_if(archived.entries, [&](const raft::Entry& entry) {
    return !archived.outcomes.At(entry.index) && HasMachineCommand(entry);
  });
  if (unverified == archived.entries.end()) return absl::OkStatus();
  return absl::AbortedError(absl::StrCat(
      "replay refused: the archive has no outcome of entry ", unverified->index.value(),
      " of group ", group.value(),
      ", and another build may have applied it. Restore an instant after a later backup, or use "
      "that build. If this one applies all commands alike, add --accept-replay ",
      token));
}

}  // namespace

absl::Status ArchivedReplay::Apply(Fiber& fiber, machine::GroupStore& rows,
                                   machine::StateMachine& machine, BackupChunk chunk) {
  using machine::Column;
  const GroupId group = chunk.group;
  std::optional<ArchivedEntries> archived = EntriesOfArchivedChunk(std::move(chunk));
  if (!archived) return absl::DataLossError("the archive has malformed entries");
  if (rewritten_.contains(group)) archived->outcomes = {};
  const auto is_accepted = [&](const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kCommand &&
           std::ranges::contains(options_.replay.accepted, EntryToken::Of(group, entry).ToString());
  };
  if (!options_.replay.accepted.empty() && std::ranges::any_of(archived->entries, is_accepted))
    rewritten_.insert(group);
  if (!rewritten_.contains(group))
    RETURN_IF_ERROR(CheckCommandsWithoutOutcome(group, *archived, options_.replay));
  auto transaction = rows.Begin();
  // Without this row, the applier would clear the rows of a group that is newer than the backup.
  ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, ReadApplied(fiber, rows));
  transaction->Put(Column::kSystem, kAppliedKey, wire::EncodeSnapshotMeta(applied));
  // A list that has never changed is in no row.
  ASSIGN_OR_RETURN(const auto members, transaction->Get(fiber, Column::kSystem, kMembersKey));
  if (!members && group == options_.group)
    transaction->Put(Column::kSystem, kMembersKey, EncodeMemberList(manifest_.members));
  // The replay then leaves commands without an outcome to the check above.
  archived->outcomes.run.has_stopped = 1;
  transaction->Put(Column::kSystem, kTailOutcomesKey,
                   EncodeTailOutcomes({archived->entries.back().index, archived->outcomes}));
  RETURN_IF_ERROR(CommitWaiting(fiber, rows, std::move(transaction)));
  return ApplyLogTail(fiber, environment_, group, rows, machine, std::move(archived->entries),
                      options_.skip_entries, options_.replay);
}

}  // namespace lockstep::replica
