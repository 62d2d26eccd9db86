// ArchiveFollower: applies the segments of a growing log archive to a restored backup.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_ARCHIVE_FOLLOWER_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_ARCHIVE_FOLLOWER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "framework/backups/log/group_replay.h"
#include "framework/backups/log/listing.h"
#include "framework/backups/log/segment.h"
#include "framework/recovery/backup_sequel.h"

namespace lockstep::backups {

// Methods with a Fiber suspend. After an error they can be called again, unless is_broken().
class ArchiveFollower final {
 public:
  // Borrows the key and the sink. REQUIRES: the backup is read to its end, and the timeline has its
  // link.
  ArchiveFollower(const Key& key, replica::SequelSink& sink, const replica::BackupReader& backup,
                  const BackupLink& link, const Timeline& timeline);

  // Whether the timeline has every segment from one that was applied to its end.
  bool CanReachEndOf(const ArchiveListing& listing, const Timeline& timeline) const;
  // Applies the timeline up to its end. REQUIRES: CanReachEndOf.
  absl::Status Advance(Fiber& fiber, Target& target, const ArchiveListing& listing,
                       const Timeline& timeline);
  // Applies what the last segment's writer had added when the call began, and returns whether there
  // was any. It lists only a few names, so it does not see a new leader's branch.
  absl::StatusOr<bool> AdvanceInBranch(Fiber& fiber, Target& target);

  // Whether each group ends where the last segment does. The backup may be ahead of that, and so
  // may a segment of a branch that the next leader has abandoned.
  bool is_at_segment() const;
  // Of the last segment.
  WallTime until() const { return until_; }
  int64_t stamp() const { return stamp_; }
  // The rows are of no use any more.
  bool is_broken() const { return is_broken_; }

 private:
  // The last segment that both this and the timeline have.
  std::optional<uint64_t> LastSharedWith(const Timeline& timeline) const;
  absl::Status Take(Fiber& fiber, const Branch& branch, const Segment& segment);
  absl::Status TakeGroups(Fiber& fiber, const Segment& segment);
  absl::Status ApplyPending(Fiber& fiber);

  const Key& key_;
  replica::SequelSink& sink_;
  std::map<GroupId, GroupReplay> groups_;
  std::vector<Timeline::Stretch> path_;  // the segments that were taken; never empty
  std::map<GroupId, raft::Index> ends_;  // of the last segment; empty before the first
  uint64_t build_;                       // that has applied all entries since the backup
  WallTime until_;
  int64_t stamp_ = 0;
  bool is_broken_ = false;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_STANDBY_ARCHIVE_FOLLOWER_H_
