// PlacedLogs: where the logs of slots or partitions are, and where they end. The archive's writer
// may have no replica of them.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_PLACED_LOGS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_PLACED_LOGS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "framework/backups/log/source_calls.h"
#include "framework/node/backup/pins.h"

namespace lockstep::backups {

// Used by one fiber of shard 0. Methods with a Fiber suspend.
class PlacedLogs final {
 public:
  struct Group final {
    replica::HostedGroup hosted;
    std::vector<NodeId> nodes;  // that serve it, in the order in which they are asked; never empty
    raft::Index end;  // as CatchUp has last found it; the highest index if that has failed
  };

  explicit PlacedLogs(const SourceCalls& calls) : calls_(calls) {}

  const std::map<GroupId, Group>& groups() const { return groups_; }
  // Returns whether the groups are the same as before. REQUIRES: each has a node.
  bool Locate(const std::vector<replica::PlacedGroup>& located);
  // Whether nothing is committed after the marks. Wakes no idle group.
  bool AreIdleAt(Fiber& fiber, const replica::ArchiveMarks& marks) const;
  // Adds to `ends` an applied index for each group that includes all that is committed, or all up
  // to `stamp` if that is not 0. UNAVAILABLE names a group for which that fails.
  absl::Status CatchUp(Fiber& fiber, int64_t stamp, replica::ArchiveMarks& ends);

 private:
  using Questions = std::map<std::pair<NodeId, ShardId>, std::vector<GroupId>>;

  // Returns the answers of all replicas, by group.
  std::map<GroupId, std::vector<raft::Index>> AskEnds(Fiber& fiber, const Questions& questions,
                                                      std::optional<int64_t> stamp) const;

  SourceCalls calls_;
  std::map<GroupId, Group> groups_;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_PLACED_LOGS_H_
