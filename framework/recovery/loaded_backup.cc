#include "framework/recovery/loaded_backup.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/replica/outcome_records.h"
#include "framework/replica/replay_check.h"

namespace lockstep::replica {

absl::Status LoadedBackup::Load(Fiber& fiber, BackupReader& backup) {
  manifest_ = backup.manifest();
  for (const BackupGroup& group : manifest_.groups)
    groups_[group.id] = {group.hosted, store_.Group(group.id), {}};
  for (;;) {
    ASSIGN_OR_RETURN(std::optional<BackupChunk> chunk, backup.Next(fiber));
    if (!chunk) return absl::OkStatus();
    Group& group = groups_.at(chunk->group);
    group.tail.insert(group.tail.end(), chunk->entries.begin(), chunk->entries.end());
    auto transaction = group.rows->Begin();
    for (const wire::SnapshotRow& row : chunk->rows) {
      const machine::Column column{row.column};
      // A corrected program may give the entries other outcomes than they had.
      if (column != machine::Column::kSystem || row.key != kTailOutcomesKey)
        transaction->Put(column, row.key, row.value);
    }
    RETURN_IF_ERROR(group.rows->Commit(fiber, std::move(transaction)));
  }
}

absl::StatusOr<std::unique_ptr<machine::StateMachine>> MakeMachineOf(
    runtime::Environment& environment, const NodeOptions& options, GroupId id,
    const std::optional<HostedGroup>& hosted) {
  if (hosted && options.describe_hosted) {
    ASSIGN_OR_RETURN(HostedService service, options.describe_hosted(*hosted, environment));
    return std::move(service.machine);
  }
  ASSIGN_OR_RETURN(const std::vector<GroupOptions> fixed, GroupsOf(options));
  const auto found = std::ranges::find(fixed, id, &GroupOptions::group);
  if (found != fixed.end() && found->make_machine) return found->make_machine();
  return absl::FailedPreconditionError(
      absl::StrCat("the data has group ", id.value(),
                   ", which this program cannot run: use the program that made it"));
}

}  // namespace lockstep::replica
