#include "framework/backups/log/segment_cursor.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {

absl::StatusOr<Segment> SegmentCursor::ReadOn(Fiber& fiber, uint64_t sequence) {
  absl::StatusOr<Segment> segment = file_->Next(fiber);
  while (segment.ok() && segment->sequence < sequence) segment = file_->Next(fiber);
  if (!segment.ok()) file_.reset();
  return segment;
}

absl::StatusOr<Segment> SegmentCursor::ReadFromAnyFile(Fiber& fiber, const BranchId& branch,
                                                       uint64_t sequence) {
  const ArchiveListing& listing = newer_listing_ ? *newer_listing_ : listing_;
  absl::Status failure = absl::NotFoundError("no file has it");
  for (const SegmentFileName* const name : listing.FilesWith(branch, sequence)) {
    auto file = SegmentFileReader::Open(fiber, target_, key_, *name);
    failure = file.status();
    if (!file.ok()) continue;
    file_ = *std::move(file);
    absl::StatusOr<Segment> segment = ReadOn(fiber, sequence);
    if (segment.ok()) return segment;
    failure = segment.status();
  }
  return failure;
}

absl::StatusOr<Segment> SegmentCursor::Read(Fiber& fiber, uint64_t sequence) {
  const auto missing = [sequence] {
    return absl::DataLossError(absl::StrCat("segment ", sequence, " of the archive is missing"));
  };
  const Branch* const branch = timeline_.BranchAt(sequence);
  if (branch == nullptr) return missing();
  if (file_ && file_->name().branch.id == branch->id && file_->name().Has(sequence) &&
      file_->next_sequence() <= sequence) {
    if (absl::StatusOr<Segment> segment = ReadOn(fiber, sequence); segment.ok()) return segment;
  }
  absl::StatusOr<Segment> segment = ReadFromAnyFile(fiber, branch->id, sequence);
  // A segment is merged twice at most.
  for (int listings = 0; listings < 2 && absl::IsNotFound(segment.status()); ++listings) {
    ASSIGN_OR_RETURN(newer_listing_, ArchiveListing::Read(fiber, target_, branch->id.schedule));
    segment = ReadFromAnyFile(fiber, branch->id, sequence);
    marks::Sometimes(segment.ok(), {"archive.read_during_merge"});
  }
  if (absl::IsNotFound(segment.status())) return missing();
  return segment;
}

}  // namespace lockstep::backups
