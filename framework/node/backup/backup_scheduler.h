// What a node needs of the scheduler in framework/backups.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SCHEDULER_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SCHEDULER_H_

#include <string>

#include "absl/status/status.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// Belongs to one node, and is used on its shard 0.
class BackupScheduler {
 public:
  virtual ~BackupScheduler() = default;
  // Suspends until it is unwound. A shard that reopens its store calls it again.
  virtual void Run(Fiber& fiber, runtime::Environment& environment, ShardDirectory& directory,
                   const NodeOptions& options) = 0;
  // If so, Run must call PublicId::EndFenceCheck. Any thread may ask.
  virtual bool ChecksForFence() const { return false; }
  // Whether this node could run a schedule that a client wants to store.
  virtual absl::Status Check(const std::string& name, const std::string& settings) const = 0;
  virtual void WriteMetrics(edge::MetricText& text) const = 0;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SCHEDULER_H_
