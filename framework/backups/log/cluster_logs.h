// ClusterLogs: the logs of all groups, as the archive's writer reads them on one node.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_CLUSTER_LOGS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_CLUSTER_LOGS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/node/backup/archive_source.h"
#include "framework/node/group_client.h"
#include "framework/node/node_options.h"

namespace lockstep::backups {

// Every write that was acknowledged before `time` is among the entries up to `applied`.
struct LogEnds final {
  WallTime time;
  std::map<GroupId, raft::Index> applied;
};

// Used on shard 0. Methods with a Fiber suspend, for a few seconds at most.
class ClusterLogs final {
 public:
  // Borrows all.
  ClusterLogs(runtime::Environment& environment, replica::ShardDirectory& directory,
              const replica::NodeOptions& options)
      : environment_(environment),
        directory_(directory),
        options_(options),
        main_(environment, directory, options.group) {}

  // The main group's term. Nothing: this node does not lead it.
  absl::StatusOr<std::optional<raft::Term>> LedTerm(Fiber& fiber);
  // FAILED_PRECONDITION: the cluster has no history of its own yet.
  absl::StatusOr<uint64_t> HistoryId(Fiber& fiber);
  // This node's ReplayOptions::build. During a rollout in which the main group follows another
  // build, it is a mix of both, which no program has.
  absl::StatusOr<uint64_t> ReadBuild(Fiber& fiber);
  // Those that this node has opened. UNIMPLEMENTED: one is a slot or a partition.
  absl::StatusOr<std::vector<replica::BackupGroup>> Groups(Fiber& fiber);
  // FAILED_PRECONDITION: the cluster lists a group that is not among `groups`. UNIMPLEMENTED: it
  // lists a slot or a partition.
  absl::Status CheckHasAll(Fiber& fiber, const std::vector<replica::BackupGroup>& groups);

  // Whether the group has a leader and has applied nothing after `index`. Wakes no idle group.
  bool IsIdleAt(Fiber& fiber, GroupId group, raft::Index index);
  // Waits until this node has applied all that is committed. ABORTED: it no longer leads in `term`.
  absl::StatusOr<LogEnds> CatchUp(Fiber& fiber, const std::vector<replica::BackupGroup>& groups,
                                  raft::Term term);
  // No entry that this node has is later.
  absl::StatusOr<WallTime> LatestTime(Fiber& fiber);
  // See ArchiveReadRequest. If this node's log lacks the entries, it asks the other members.
  absl::StatusOr<replica::ArchivePart> Read(Fiber& fiber, GroupId group,
                                            const std::optional<replica::LogPosition>& after,
                                            uint64_t bytes);
  // See ArchiveKeepRequest. It tells all members if there are marks, and else this node.
  void Keep(Fiber& fiber, const replica::ArchiveMarks& marks);

  runtime::Environment& environment() { return environment_; }

 private:
  absl::StatusOr<std::string> CallShardOf(Fiber& fiber, GroupId group, NodeId node,
                                          std::string request);
  std::vector<NodeId> OtherMembers(Fiber& fiber);

  runtime::Environment& environment_;
  replica::ShardDirectory& directory_;
  const replica::NodeOptions& options_;
  replica::GroupClient main_;
  std::set<GroupId> unplaced_;  // finding that out constructs a state machine
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_CLUSTER_LOGS_H_
