// ArchiveListing: what the names in a target say about its log archives.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_LISTING_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_LISTING_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "framework/backups/log/file_names.h"
#include "framework/backups/target.h"

namespace lockstep::backups {

// By this much, the times of two successive leaders may differ.
inline constexpr Duration kLeaderClockTolerance = Seconds(2);

// A backup, and the segments that follow it without a gap.
struct RestorableRange final {
  BackupLink link;
  uint64_t last = 0;  // the last of those segments; the link's own if there is none
  WallTime until{};   // may be before `link.from`

  bool Covers(WallTime time) const { return link.from <= time && time <= until; }
};

// A branch with its ancestors: one segment for each sequence number, though files may be missing.
struct Timeline final {
  struct Stretch final {
    Branch branch;
    uint64_t last = 0;  // the branch may go on without this timeline
  };

  const Branch& newest() const { return stretches.back().branch; }
  uint64_t last() const { return stretches.back().last; }
  // Null if the timeline does not reach that far.
  const Branch* BranchAt(uint64_t sequence) const;
  bool Has(const BranchId& branch, uint64_t sequence) const;
  // The oldest range that reaches the end. Null: the end cannot be restored.
  const RestorableRange* RangeToEnd() const;
  // Likewise, but without a file that is marked as damaged.
  const RestorableRange* IntactRangeToEnd() const;
  // Whether this one goes on after a gap at the other's end. Their times overlap if the clock was
  // set back.
  bool Succeeds(const Timeline& other) const;
  // Set if both were written side by side from that time on, by copies of one cluster.
  // A branch that the next leader has merely abandoned is no rival.
  std::optional<WallTime> RivalsSince(const Timeline& other) const;

  std::vector<Stretch> stretches;         // the oldest first; never empty
  WallTime until{};                       // of its last segment
  std::vector<BackupLink> links{};        // to verified backups; the oldest first
  std::vector<RestorableRange> ranges{};  // likewise
  uint64_t damaged_until = 0;             // the last segment of a file that is marked as damaged
};

class ArchiveListing final {
 public:
  // Lists one schedule's files, or those of all schedules if it is empty. Suspends.
  static absl::StatusOr<ArchiveListing> Read(Fiber& fiber, Target& target,
                                             const std::string& schedule);
  // Ignores the names of other files.
  explicit ArchiveListing(const std::vector<std::string>& names);

  // One for each branch that no other continues at its end. The newest comes first.
  std::vector<Timeline> Timelines() const;
  // The timeline that ends with that segment; nothing if no file has it.
  std::optional<Timeline> TimelineTo(const BranchId& branch, uint64_t sequence) const;
  // The files that have that segment, the longest first. There are several during a merge.
  std::vector<const SegmentFileName*> FilesWith(const BranchId& branch, uint64_t sequence) const;
  // In the order of their first segments, and the longer one first.
  const std::vector<SegmentFileName>& FilesOf(const BranchId& branch) const;

  std::vector<BranchId> branches() const;
  size_t file_count() const { return file_count_; }
  // Also those whose backup is gone.
  const std::vector<BackupLink>& links() const { return links_; }
  // The files that are marked as damaged, also those that are gone.
  const std::vector<SegmentFileName>& damaged() const { return damaged_; }
  const std::set<std::string>& verified_backups() const { return verified_backups_; }

 private:
  // Consecutive segments that are all there.
  struct Run final {
    uint64_t first = 0;
    uint64_t last = 0;
    WallTime until{};
  };
  struct Files final {
    std::vector<SegmentFileName> names;
    std::vector<Run> runs;
    uint64_t longest = 0;  // the most segments in one file
  };

  std::vector<Run> RunsOf(const Timeline& timeline) const;

  std::map<BranchId, Files> branches_;
  std::vector<BackupLink> links_;  // by sequence number and time
  std::set<std::string> verified_backups_;
  std::vector<SegmentFileName> damaged_;
  size_t file_count_ = 0;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_LISTING_H_
