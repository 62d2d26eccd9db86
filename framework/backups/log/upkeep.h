// The upkeep of a log archive: it deletes the segments that no backup needs, and merges the others.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_UPKEEP_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_UPKEEP_H_

#include "framework/backups/log/listing.h"
#include "framework/backups/transfer.h"

namespace lockstep::backups {

struct ArchiveUpkeep final {
  Target& target;
  const Key& key;
  runtime::Random& random;
  const ArchiveListing& listing;
  const Timeline& own;  // the writer's; files of other histories are left alone
};

// Several leaders may call these at once: a file goes only when no backup needs it, or when another
// file with its segments has been read back. They suspend, and stop at the first error.
absl::Status DeleteExpiredSegments(Fiber& fiber, const ArchiveUpkeep& upkeep);
// `unlinked`: the segment that a running backup will be linked to, or 0.
absl::Status MergeSegmentFiles(Fiber& fiber, const ArchiveUpkeep& upkeep, uint64_t unlinked);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_UPKEEP_H_
