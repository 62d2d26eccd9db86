// The upkeep of a log archive: it deletes the segments that no backup needs, and merges the others.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_UPKEEP_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_UPKEEP_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "framework/backups/log/listing.h"
#include "framework/backups/transfer.h"

namespace lockstep::backups {

// One pass over one listing. Several leaders may make one at once: a file goes only when no backup
// needs it, or when another file with its segments has been read back. The methods suspend. They go
// on after a few files that the target refuses to delete, and return the first error.
class ArchiveUpkeep final {
 public:
  // Borrows all. `own` is the writer's timeline; files of other histories are left alone.
  ArchiveUpkeep(Target& target, const Key& key, runtime::Random& random,
                const ArchiveListing& listing, const Timeline& own)
      : target_(target), key_(key), random_(random), listing_(listing), own_(own) {}

  absl::Status DeleteExpired(Fiber& fiber);
  // `unlinked`: the segment that a running backup will be linked to, or 0.
  absl::Status Merge(Fiber& fiber, uint64_t unlinked);
  // A file was marked as damaged, so the listing is outdated.
  bool has_found_damage() const { return has_found_damage_; }

 private:
  using Files = std::span<const SegmentFileName>;

  std::map<BranchId, uint64_t> FindNeededSegments() const;
  absl::Status Remove(Fiber& fiber, const std::vector<std::string>& names);
  absl::Status Remove(Fiber& fiber, Files files);
  absl::Status MarkDamaged(Fiber& fiber, const SegmentFileName& file);
  absl::Status RemoveDuplicates(Fiber& fiber, const SegmentFileName& merged, Files contained);
  absl::Status MergeFiles(Fiber& fiber, Files files);

  Target& target_;
  const Key& key_;
  runtime::Random& random_;
  const ArchiveListing& listing_;
  const Timeline& own_;
  absl::Status first_refusal_;
  int refusals_ = 0;
  bool has_found_damage_ = false;
};

// Deletes what a schedule has archived before its archive stopped, once all backups that it
// continues are gone. `series` is that of the cluster's backups. Does nothing if the target refuses
// to list these files. Suspends.
absl::Status DeleteStoppedArchive(Fiber& fiber, Target& target, const std::string& schedule,
                                  uint64_t series);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_UPKEEP_H_
