// Applies the entries of a log archive to the restored rows of their group.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_

#include <deque>
#include <map>
#include <optional>
#include <set>

#include "framework/node/backup/archive_part.h"
#include "framework/node/node_options.h"
#include "framework/recovery/restored_groups.h"
#include "framework/replica/skipped_entries.h"

namespace lockstep::replica {

// One for each restore. The rows keep the old cluster's members meanwhile, because a command may
// read them. Methods with a Fiber suspend.
class ArchivedReplay final {
 public:
  // Borrows all.
  ArchivedReplay(runtime::Environment& environment, const NodeOptions& options,
                 RestoredGroups& groups)
      : environment_(environment), options_(options), groups_(groups) {}

  // Applies the chunk, or keeps the entries that wait for BackupOptions::has_causes. Borrows the
  // machine. ABORTED: an entry has another outcome than it had. REQUIRES: IsArchivedChunk(chunk).
  absl::Status Add(Fiber& fiber, machine::StateMachine& machine, BackupChunk chunk);
  // Call it after the last chunk.
  absl::Status Finish(Fiber& fiber);

 private:
  struct WaitingChunk final {
    WaitingChunk(GroupId group, ArchivedEntries entries);

    ArchivedEntries archived;
    SkippedEntries skips;
    size_t next = 0;  // the first entry that is not applied
  };
  struct WaitingGroup final {
    machine::StateMachine& machine;
    raft::Index caused_until{};           // the entries up to here need not wait
    std::optional<WaitingChunk> first{};  // nothing: no entry waits
    // The first indexes of the later chunks. They are stored among the group's rows, because the
    // others may wait for one group through all of its outage.
    std::deque<raft::Index> stored{};
  };

  absl::Status ApplyWaiting(Fiber& fiber);
  // Returns whether it has applied any.
  absl::StatusOr<bool> ApplyCaused(Fiber& fiber, GroupId group, WaitingGroup& waiting);
  absl::Status Store(Fiber& fiber, GroupId group, const ArchivedEntries& archived);
  absl::StatusOr<ArchivedEntries> TakeStored(Fiber& fiber, GroupId group, raft::Index first);
  // Returns the end of the first chunk's entries that need not wait.
  absl::StatusOr<size_t> FindEndOfCaused(Fiber& fiber, GroupId group, const WaitingGroup& waiting);
  absl::Status Apply(Fiber& fiber, GroupId group, machine::StateMachine& machine,
                     ArchivedEntries archived);

  runtime::Environment& environment_;
  const NodeOptions& options_;
  RestoredGroups& groups_;
  std::set<GroupId> rewritten_;  // the operator has accepted new outcomes from an earlier entry on
  std::map<GroupId, WaitingGroup> waiting_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_ARCHIVED_REPLAY_H_
