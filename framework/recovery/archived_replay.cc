#include "framework/recovery/archived_replay.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/node/backup/seed.h"
#include "framework/recovery/log_tail.h"
#include "framework/recovery/restore.h"
#include "framework/replica/entry_decision.h"
#include "framework/replica/group_build.h"
#include "framework/replica/replay_check.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

// In Column::kSystem, and only during a restore.
std::string KeyOfWaitingChunk(raft::Index first) {
  return "archive-waiting/" + base::BigEndian64(first.value());
}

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

absl::Status ArchivedReplay::Add(Fiber& fiber, machine::StateMachine& machine, BackupChunk chunk) {
  const GroupId group = chunk.group;
  std::optional<ArchivedEntries> archived = EntriesOfArchivedChunk(std::move(chunk));
  if (!archived) return absl::DataLossError("the archive has malformed entries");
  if (!options_.backup.has_causes) return Apply(fiber, group, machine, *std::move(archived));

  WaitingGroup& waiting = waiting_.try_emplace(group, machine).first->second;
  if (!archived->may_lack_causes) waiting.caused_until = archived->entries.back().index;
  if (waiting.first) {
    RETURN_IF_ERROR(Store(fiber, group, *archived));
    waiting.stored.push_back(archived->entries.front().index);
  } else {
    waiting.first.emplace(group, *std::move(archived));
  }
  return ApplyWaiting(fiber);
}

ArchivedReplay::WaitingChunk::WaitingChunk(GroupId group, ArchivedEntries entries)
    : archived(std::move(entries)), skips(group) {
  for (const raft::Entry& entry : archived.entries) skips.Foresee(entry);
}

absl::Status ArchivedReplay::Store(Fiber& fiber, GroupId group, const ArchivedEntries& archived) {
  marks::Reach({"archive.waiting_entries_stored"});
  const raft::Index first = archived.entries.front().index;
  MemberWriter out;
  ArchivePart::Of(group, {first - 1, {}, {}}, archived).Write(out);
  auto transaction = groups_.Rows(group).Begin();
  transaction->Put(machine::Column::kSystem, KeyOfWaitingChunk(first), out.Take());
  return CommitWaiting(fiber, groups_.Rows(group), std::move(transaction));
}

absl::StatusOr<ArchivedEntries> ArchivedReplay::TakeStored(Fiber& fiber, GroupId group,
                                                           raft::Index first) {
  const std::string key = KeyOfWaitingChunk(first);
  auto transaction = groups_.Rows(group).Begin();
  ASSIGN_OR_RETURN(const auto row, transaction->Get(fiber, machine::Column::kSystem, key));
  if (!row) return absl::DataLossError("the new store has lost a row");
  MemberReader in(*row);
  std::optional<ArchivedEntries> archived = ArchivePart::Read(in).Decode();
  if (!archived) return absl::DataLossError("the new store has a malformed row");
  transaction->Delete(machine::Column::kSystem, key);
  RETURN_IF_ERROR(CommitWaiting(fiber, groups_.Rows(group), std::move(transaction)));
  return *std::move(archived);
}

absl::Status ArchivedReplay::ApplyWaiting(Fiber& fiber) {
  for (bool has_applied = true; std::exchange(has_applied, false);) {
    for (auto& [group, waiting] : waiting_) {
      ASSIGN_OR_RETURN(const bool has_moved, ApplyCaused(fiber, group, waiting));
      has_applied |= has_moved;
    }
    std::erase_if(waiting_, [](const auto& one) { return !one.second.first; });
  }
  return absl::OkStatus();
}

absl::StatusOr<size_t> ArchivedReplay::FindEndOfCaused(Fiber& fiber, GroupId group,
                                                       const WaitingGroup& waiting) {
  const WaitingChunk& chunk = *waiting.first;
  const std::vector<raft::Entry>& entries = chunk.archived.entries;
  for (const raft::Entry& entry : entries | std::views::drop(chunk.next)) {
    if (entry.index <= waiting.caused_until || entry.kind != raft::EntryKind::kCommand) continue;
    ASSIGN_OR_RETURN(
        const bool has_causes,
        options_.backup.has_causes(fiber, groups_, group, *DecodeEnvelope(*entry.payload)));
    if (has_causes) continue;
    marks::Reach({"archive.entry_awaits_cause"});
    // A skipped entry cannot be applied without the decision to skip it.
    const raft::Index last = chunk.skips.SafeToCommit(entry.index - 1, raft::Index(UINT64_MAX));
    return std::max(last + 1, entries[chunk.next].index) - entries.front().index;
  }
  return entries.size();
}

absl::StatusOr<bool> ArchivedReplay::ApplyCaused(Fiber& fiber, GroupId group,
                                                 WaitingGroup& waiting) {
  ASSIGN_OR_RETURN(const size_t end, FindEndOfCaused(fiber, group, waiting));
  WaitingChunk& chunk = *waiting.first;
  if (end == chunk.next) return false;
  const auto entries = std::span(chunk.archived.entries).first(end).subspan(chunk.next);
  ArchivedEntries caused{
      {entries.begin(), entries.end()},
      OutcomesBetween(chunk.archived.outcomes, entries.front().index, entries.back().index + 1)};
  caused.outcomes.run = chunk.archived.outcomes.run;
  RETURN_IF_ERROR(Apply(fiber, group, waiting.machine, std::move(caused)));
  chunk.next = end;
  if (end < chunk.archived.entries.size()) return true;
  waiting.first.reset();
  if (waiting.stored.empty()) return true;
  ASSIGN_OR_RETURN(ArchivedEntries next, TakeStored(fiber, group, waiting.stored.front()));
  waiting.stored.pop_front();
  waiting.first.emplace(group, std::move(next));
  return true;
}

absl::Status ArchivedReplay::Finish(Fiber& fiber) {
  for (const auto& [group, waiting] : waiting_) {
    marks::Reach({"archive.entry_without_cause_left_out"});
    const raft::Entry& entry = waiting.first->archived.entries[waiting.first->next];
    groups_.Report(
        absl::StrCat("group ", group.value(), " ends before its entry ", entry.index.value(), " (",
                     FormatBackupTime({entry.timestamp_ns}),
                     "), which follows an entry of another group that is later or not archived"));
    for (const raft::Index first : waiting.stored)
      RETURN_IF_ERROR(TakeStored(fiber, group, first).status());
  }
  return absl::OkStatus();
}

absl::Status ArchivedReplay::Apply(Fiber& fiber, GroupId group, machine::StateMachine& machine,
                                   ArchivedEntries archived) {
  using machine::Column;
  machine::GroupStore& rows = groups_.Rows(group);
  if (rewritten_.contains(group)) archived.outcomes = {};
  const auto is_accepted = [&](const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kCommand &&
           std::ranges::contains(options_.replay.accepted, EntryToken::Of(group, entry).ToString());
  };
  if (!options_.replay.accepted.empty() && std::ranges::any_of(archived.entries, is_accepted))
    rewritten_.insert(group);
  if (!rewritten_.contains(group))
    RETURN_IF_ERROR(CheckCommandsWithoutOutcome(group, archived, options_.replay));
  auto transaction = rows.Begin();
  // Without this row, the applier would clear the rows of a group that is newer than the backup.
  ASSIGN_OR_RETURN(const raft::SnapshotMeta applied, ReadApplied(fiber, rows));
  transaction->Put(Column::kSystem, kAppliedKey, wire::EncodeSnapshotMeta(applied));
  // A list that has never changed is in no row.
  ASSIGN_OR_RETURN(const auto members, transaction->Get(fiber, Column::kSystem, kMembersKey));
  if (!members && group == options_.group)
    transaction->Put(Column::kSystem, kMembersKey, EncodeMemberList(groups_.manifest().members));
  // The replay then leaves commands without an outcome to the check above.
  archived.outcomes.run.has_stopped = 1;
  transaction->Put(Column::kSystem, kTailOutcomesKey,
                   EncodeTailOutcomes({archived.entries.back().index, archived.outcomes}));
  RETURN_IF_ERROR(CommitWaiting(fiber, rows, std::move(transaction)));
  return ApplyLogTail(fiber, environment_, group, rows, machine, std::move(archived.entries),
                      options_.skip_entries, options_.replay);
}

}  // namespace lockstep::replica
