#include "framework/replica/state_gap.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/wire/codec.h"

namespace lockstep::replica {
namespace {

bool HasOnlyOwnVote(const ReplicaLog& log) {
  const auto is_self = [&](ReplicaId voter) { return voter == log.self; };
  const auto has_other_voter = [&](const raft::Entry& entry) {
    return entry.kind == raft::EntryKind::kConfiguration &&
           !std::ranges::all_of(entry.configuration->voters, is_self);
  };
  return std::ranges::all_of(log.start.configuration.voters, is_self) &&
         std::ranges::none_of(log.entries, has_other_voter);
}

}  // namespace

absl::Status CheckVotersFillGap(const ReplicaLog& log, raft::Index applied) {
  if (applied >= log.start.index || !HasOnlyOwnVote(log)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      "group ", log.group.value(), ": the log starts after index ", log.start.index.value(),
      " but the state ends at ", applied.value(),
      ", and there is no other voter to fetch it from: restore the data from a backup"));
}

absl::Status CheckGapCanBeFilled(Fiber& fiber, const ReplicaLog& log, machine::GroupStore& rows,
                                 SnapshotStore& snapshots) {
  if (CheckVotersFillGap(log, raft::Index(0)).ok()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto row,
                   rows.Snapshot()->Get(fiber, machine::Column::kSystem, kAppliedKey));
  const auto applied = row ? wire::DecodeSnapshotMeta(*row) : raft::SnapshotMeta();
  absl::Status gap = applied.ok() ? CheckVotersFillGap(log, applied->index) : applied.status();
  if (gap.ok()) return gap;
  const absl::Status staged = snapshots.Read(fiber, log.group, log.start.index).status();
  return absl::IsNotFound(staged) ? gap : staged;
}

}  // namespace lockstep::replica
