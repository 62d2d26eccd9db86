// Pins: states of groups that a node holds for a backup, and sends to the node that writes it.
//
// The backup renews its pins, so they expire when its node dies. A pin reads no rows before they
// are asked for, so memory does not grow with the size of the groups.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_PINS_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_PINS_H_

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "framework/node/backup/backup_file.h"
#include "framework/node/group_client.h"

namespace lockstep::replica {

// Summarizes a pinned state for PlacedBackup::check. Runs on the group's shard. May suspend.
using DescribePinned = absl::StatusOr<std::string> (*)(Fiber&, const HostedGroup&,
                                                       const machine::StoreView&);

// Serves the backups of all nodes, including this one, until it is unwound. Call it on shard 0.
[[noreturn]] void ServePins(Fiber& fiber, const GroupClient& any, DescribePinned describe);

struct PlacedGroup final {
  HostedGroup hosted;         // without a clock, it is pinned at its newest state
  std::vector<NodeId> nodes;  // that serve it; empty: all members
};

// The pins of one backup. Used on shard 0. The methods suspend.
class BackupPins final {
 public:
  BackupPins(runtime::Environment& environment, NodeCalls& calls);

  // Replaces the pins with states that have every entry up to the timestamp. Prefers this node's
  // replicas. After an error, the other groups are still pinned.
  absl::Status Pin(Fiber& fiber, const std::vector<PlacedGroup>& groups, int64_t timestamp,
                   MonoTime deadline);
  // Adds the rows of a pinned group to the backup, once. UNAVAILABLE: its node has failed.
  absl::Status Copy(Fiber& fiber, GroupId group, BackupWriter& writer);
  // Frees the pins before they expire.
  void Release(Fiber& fiber);

  const std::map<GroupId, std::string>& descriptions() const { return descriptions_; }

 private:
  absl::Status PinOne(Fiber& fiber, PlacedGroup group, int64_t timestamp, MonoTime deadline);
  void Notify(Fiber& fiber, const std::string& request);

  runtime::Environment& environment_;
  NodeCalls& calls_;
  uint64_t session_ = 0;
  std::set<NodeId> asked_;
  std::set<NodeId> failed_;  // are asked last
  std::map<GroupId, NodeId> holders_;
  std::map<GroupId, std::string> descriptions_;
  fiber::Scope renewal_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_PINS_H_
