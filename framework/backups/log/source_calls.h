// SourceCalls: the calls of the archive's writer to the ArchiveSource of any shard of any member.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SOURCE_CALLS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SOURCE_CALLS_H_

#include <string>

#include "framework/node/backup/archive_source.h"
#include "framework/node/group_client.h"

namespace lockstep::backups {

// Used on shard 0.
class SourceCalls final {
 public:
  // Borrows both.
  SourceCalls(runtime::Environment& environment, replica::ShardDirectory& directory)
      : environment_(environment), directory_(directory) {}

  NodeId self() const { return environment_.node; }
  ShardId ShardOf(GroupId group) const { return directory_.ShardOf(group); }
  // `node` may be this one. Errors as NodeCalls::Call. Suspends.
  absl::StatusOr<std::string> Call(Fiber& fiber, NodeId node, ShardId shard, std::string request,
                                   Duration timeout = Seconds(3)) const;

 private:
  runtime::Environment& environment_;
  replica::ShardDirectory& directory_;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SOURCE_CALLS_H_
