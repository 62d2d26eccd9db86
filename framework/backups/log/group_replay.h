// GroupReplay: one group's way from a backup through the segments of a log archive.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_GROUP_REPLAY_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_GROUP_REPLAY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "framework/base/tunable.h"
#include "framework/node/backup/archive_part.h"
#include "framework/replica/skipped_entries.h"

namespace lockstep::backups {

// A restore loads the state machine anew for each chunk.
inline constexpr limits::Tunable<size_t> kReplayChunkBytes{"archive.replay_chunk_bytes",
                                                           size_t{12} << 20, 1, 16'384};

// Nothing suspends.
class GroupReplay final {
 public:
  GroupReplay(GroupId group, const replica::BackupGroupSummary& backup)
      : group_(group), skips_(group), index_(backup.last_index), time_(backup.last_time) {}

  // Takes the entries that it lacks, up to the first for which `includes` is false: the cut. With
  // `may_extend`, it holds the later ones for Extend. DATA_LOSS: the part does not follow what has
  // been taken.
  absl::Status Take(const replica::ArchivePart& part, uint64_t build,
                    absl::FunctionRef<bool(const raft::Entry&)> includes, bool may_extend);

  // Call it after each segment that is complete up to a later time, while no group is cut. Its
  // writer began to read it after the previous such segment, so it has the causes of that one's
  // entries.
  void OnCompleteSegment() { caused_ = std::exchange(completed_, index_); }

  // Returns pending entries that can be applied; none if there are no more. Without
  // `may_lack_causes`, only those whose causes in other groups are known to be restored.
  replica::ArchivedEntries NextChunk(bool may_lack_causes);

  size_t pending_bytes() const { return bytes_; }
  bool is_cut() const { return cut_.has_value(); }
  // Of the last entry that is in the backup or was taken.
  raft::Index index() const { return index_; }
  WallTime time() const { return time_; }
  void Extend() { cut_.reset(); }

 private:
  struct Pending final {
    raft::Entry entry;
    std::optional<replica::EntryOutcome> outcome;
    uint64_t build = 0;
  };

  // REQUIRES: index_ is from part.after to part.last.
  WallTime TimeAtIndex(const replica::ArchivePart& part,
                       const replica::ArchivedEntries& archived) const;

  const GroupId group_;
  replica::SkippedEntries skips_;
  raft::Index index_;
  WallTime time_;
  raft::Index settled_;
  raft::Index completed_;           // at the last call of OnCompleteSegment
  raft::Index caused_;              // at the call before
  std::optional<raft::Index> cut_;  // the last entry before the restore point, once that is reached
  std::vector<Pending> pending_;
  size_t bytes_ = 0;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_GROUP_REPLAY_H_
