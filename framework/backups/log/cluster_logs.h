// ClusterLogs: the logs of all groups, as the archive's writer reads them on one node.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_CLUSTER_LOGS_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_CLUSTER_LOGS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "framework/backups/log/placed_logs.h"
#include "framework/backups/log/source_calls.h"
#include "framework/node/backup/clock_reading.h"
#include "framework/node/node_options.h"

namespace lockstep::backups {

// Every write that was acknowledged before `time` is among the entries up to `applied`.
struct LogEnds final {
  WallTime time;
  std::map<GroupId, raft::Index> applied;
  int64_t stamp = 0;  // as Segment::stamp
};

inline bool MayPass(const absl::Status& failure) {
  return absl::IsUnavailable(failure) || absl::IsDeadlineExceeded(failure);
}

// Used on shard 0. Methods with a Fiber suspend, for a few seconds at most. Only one fiber may call
// those that deal with slots and partitions: all but the first three, IsStamped, LatestTime and
// Keep.
class ClusterLogs final {
 public:
  // Borrows all.
  ClusterLogs(runtime::Environment& environment, replica::ShardDirectory& directory,
              const replica::NodeOptions& options)
      : environment_(environment),
        options_(options),
        main_(environment, directory, options.group),
        calls_(environment, directory),
        placed_(calls_),
        shard_count_(directory.shard_count()) {}

  // The main group's term. Nothing: this node does not lead it.
  absl::StatusOr<std::optional<raft::Term>> LedTerm(Fiber& fiber);
  // FAILED_PRECONDITION: an upgrade is unfinished, or the cluster has no history of its own yet.
  absl::StatusOr<uint64_t> HistoryId(Fiber& fiber);
  // This node's ReplayOptions::build. During a rollout in which the main group follows another
  // build, it is a mix of both, which no program has.
  absl::StatusOr<uint64_t> ReadBuild(Fiber& fiber);

  // Those that every member has and this one has opened, and the slots or partitions that HasAll
  // has last found.
  absl::StatusOr<std::vector<replica::BackupGroup>> Groups(Fiber& fiber);
  // Reads the cluster's list of groups. False: it has other slots or partitions than `groups`,
  // which came from Groups. FAILED_PRECONDITION: this member has not opened another group yet.
  absl::StatusOr<bool> HasAll(Fiber& fiber, const std::vector<replica::BackupGroup>& groups);
  // Whether it is one of the partitions, whose entries have the timestamps of one clock.
  bool IsStamped(GroupId group) const;
  // As Segment::catalog.
  GroupId catalog() const;
  // Appends the readings of the partitions' clock that are among the entries of that group.
  void ReadClock(const replica::ArchivePart& part,
                 std::vector<replica::ClockReading>& readings) const;

  // Whether the groups have nothing after the marks. Wakes no idle group.
  bool AreIdleAt(Fiber& fiber, const std::vector<replica::BackupGroup>& groups,
                 const replica::ArchiveMarks& marks);
  // Waits until a replica of each group has applied all that is committed. ABORTED: this node no
  // longer leads in `term`.
  absl::StatusOr<LogEnds> CatchUp(Fiber& fiber, const std::vector<replica::BackupGroup>& groups,
                                  raft::Term term);
  // False for a slot or partition that had nothing after `index` at the last CatchUp.
  bool MayHaveMore(GroupId group, raft::Index index) const;
  // See ArchiveReadRequest. If one replica's log lacks the entries, it asks the others. Several
  // fibers may read at once.
  absl::StatusOr<replica::ArchivePart> Read(Fiber& fiber, GroupId group,
                                            const std::optional<replica::LogPosition>& after,
                                            uint64_t bytes);

  // No entry that this node has is later, except those of slots and partitions.
  absl::StatusOr<WallTime> LatestTime(Fiber& fiber);
  // See ArchiveKeepRequest. It tells all members if there are marks, and else this node.
  void Keep(Fiber& fiber, const replica::ArchiveMarks& marks);

  runtime::Environment& environment() { return environment_; }

 private:
  absl::StatusOr<std::vector<replica::BackupGroup>> UnplacedGroups(Fiber& fiber);
  absl::StatusOr<raft::Index> CatchUpHere(Fiber& fiber, GroupId group);
  absl::StatusOr<WallTime> ReadTime(Fiber& fiber, GroupId group);
  // This node comes first.
  std::vector<NodeId> Members(Fiber& fiber);
  const replica::PlacedBackup* placed_backup() const;

  runtime::Environment& environment_;
  const replica::NodeOptions& options_;
  replica::GroupClient main_;
  SourceCalls calls_;
  PlacedLogs placed_;
  uint32_t shard_count_;
  std::map<GroupId, MonoTime> missing_since_;  // no member that answers has the next entry
  std::map<GroupId, bool> is_placed_;          // finding that out constructs a state machine
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_CLUSTER_LOGS_H_
