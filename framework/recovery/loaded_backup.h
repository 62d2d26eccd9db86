// LoadedBackup: the groups of a backup in memory, for a replay or a simulation.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_LOADED_BACKUP_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_LOADED_BACKUP_H_

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/node/backup/backup_file.h"
#include "framework/node/node_options.h"
#include "framework/store/memory_store.h"

namespace lockstep::replica {

// The state machine that a node with these options runs in the group.
absl::StatusOr<std::unique_ptr<machine::StateMachine>> MakeMachineOf(
    runtime::Environment& environment, const NodeOptions& options, GroupId id,
    const std::optional<HostedGroup>& hosted);

class LoadedBackup final {
 public:
  struct Group final {
    std::optional<HostedGroup> hosted;
    std::unique_ptr<machine::GroupStore> rows;
    std::vector<raft::Entry> tail;  // the entries that follow the rows
  };

  // Call it once. The errors are those of BackupReader. Suspends.
  absl::Status Load(Fiber& fiber, BackupReader& backup);

  const BackupManifest& manifest() const { return manifest_; }
  std::map<GroupId, Group>& groups() { return groups_; }

  absl::StatusOr<std::unique_ptr<machine::StateMachine>> MakeMachine(
      runtime::Environment& environment, const NodeOptions& options, GroupId id) const {
    return MakeMachineOf(environment, options, id, groups_.at(id).hosted);
  }

 private:
  BackupManifest manifest_;
  store::MemoryStore store_;
  std::map<GroupId, Group> groups_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_LOADED_BACKUP_H_
