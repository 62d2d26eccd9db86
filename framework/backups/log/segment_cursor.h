// SegmentCursor: reads the segments of a timeline, while its writer may be merging their files.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SEGMENT_CURSOR_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SEGMENT_CURSOR_H_

#include <cstdint>
#include <optional>

#include "framework/backups/log/listing.h"
#include "framework/backups/log/segment.h"

namespace lockstep::backups {

class SegmentCursor final {
 public:
  // Borrows all.
  SegmentCursor(Target& target, const Key& key, const ArchiveListing& listing,
                const Timeline& timeline)
      : target_(target), key_(key), listing_(listing), timeline_(timeline) {}

  // Is fastest in rising order. Errors as SegmentFileReader; DATA_LOSS also if no file has the
  // segment. Suspends.
  absl::StatusOr<Segment> Read(Fiber& fiber, uint64_t sequence);

 private:
  absl::StatusOr<Segment> ReadOn(Fiber& fiber, uint64_t sequence);
  absl::StatusOr<Segment> ReadFromAnyFile(Fiber& fiber, const BranchId& branch, uint64_t sequence);

  Target& target_;
  const Key& key_;
  const ArchiveListing& listing_;
  const Timeline& timeline_;
  std::optional<ArchiveListing> newer_listing_;
  std::optional<SegmentFileReader> file_;
};

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_LOG_SEGMENT_CURSOR_H_
