// RestorePlan: the backup and the segments of a log archive that lead to a RestorePoint.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_RESTORE_PLAN_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_RESTORE_PLAN_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/backups/log/listing.h"
#include "framework/backups/log/restore_point.h"
#include "framework/backups/log/segment.h"

namespace lockstep::backups {

struct RestorePlan final {
  // Finds the point in the target. `backup` is empty, or the file name of the backup to start from,
  // which also chooses among several clusters. Reads a few segments. Suspends.
  //
  // NOT_FOUND: there is no archive. OUT_OF_RANGE: it does not have the point. FAILED_PRECONDITION:
  // the point is ambiguous, or the key is wrong. DATA_LOSS: a segment is damaged or missing. Each
  // says what can be restored instead.
  static absl::StatusOr<RestorePlan> Make(Fiber& fiber, Target& target, const Key& key,
                                          const std::string& backup, const RestorePoint& point);
  // The same among the files of that listing.
  static absl::StatusOr<RestorePlan> MakeFrom(Fiber& fiber, Target& target, const Key& key,
                                              const ArchiveListing& listing,
                                              const RestorePoint& point);

  // Adds the last instant that can be restored without that segment. Suspends.
  absl::Status RefuseSegment(Fiber& fiber, Target& target, const Key& key, uint64_t sequence,
                             const absl::Status& cause) const;
  // Whether the restored state has that entry of the group, if it has those before.
  bool Includes(GroupId group, const raft::Entry& entry) const;

  ArchiveListing listing;
  Timeline timeline;
  RestorableRange range;
  uint64_t last = 0;   // the last segment to read
  RestorePoint point;  // with `before`, it has the time just before that entry too
  WallTime instant{};  // to which it restores
  std::vector<replica::BackupGroup> groups{};  // those of the last segment
  // The partitions end at this timestamp, which all of them have reached. 0 without partitions.
  int64_t stamp = 0;
  std::set<GroupId> partitions{};

  // The caller may set these.
  std::optional<GroupId> only_group{};  // the other groups are left out
  bool omits_outcomes = false;          // so that a changed program may decide otherwise
};

// A line for each stretch of time that can be restored, with the backup at its start.
std::vector<std::string> DescribeRanges(const ArchiveListing& listing);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_RESTORE_PLAN_H_
