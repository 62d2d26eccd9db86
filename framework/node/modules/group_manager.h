// GroupManager: the part of a module that opens groups while the node runs (group_host.h).
#ifndef LOCKSTEP_FRAMEWORK_NODE_MODULES_GROUP_MANAGER_H_
#define LOCKSTEP_FRAMEWORK_NODE_MODULES_GROUP_MANAGER_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "framework/node/group_host.h"
#include "lockstep/health.h"

namespace lockstep::replica {

struct GroupPlan;     // safety/census.h
struct PlacedBackup;  // backup/placed_backup.h

// A node uses that of its first module that has one, on shard 0.
class GroupManager {
 public:
  using Schedules = std::map<std::string, std::string>;

  virtual ~GroupManager() = default;

  // Spawns the fibers that open groups. They need NodeOptions::describe_hosted.
  virtual void SpawnHosting(fiber::Scope& /*work*/, GroupHost& /*host*/) {}
  // Appends all hosted groups of the cluster, for a census.
  virtual absl::Status ListGroups(Fiber& fiber, MonoTime deadline,
                                  std::vector<GroupPlan>& plans) = 0;
  // Appends the conditions that need a quorum to be seen, and sets the zones that the service
  // stores. Only one member is asked.
  virtual void ExamineCluster(Fiber& /*fiber*/, MonoTime /*deadline*/,
                              std::vector<Condition>& /*conditions*/,
                              std::map<NodeId, std::string>& /*zones*/) {}
  // As BackupOptions::placed.
  virtual const PlacedBackup* placed_backup() const { return nullptr; }
  // As BackupOptions::stored_schedules. Nothing: the service never stores any.
  virtual std::optional<Schedules> StoredSchedules() const { return std::nullopt; }
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MODULES_GROUP_MANAGER_H_
