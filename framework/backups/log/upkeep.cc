#include "framework/backups/log/upkeep.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "framework/backups/log/segment_cursor.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::backups {
namespace {

// With a segment per second, files are merged into minutes, and those into hours.
constexpr limits::Tunable<size_t> kFilesPerMerge{"archive.files_per_merge", 60, 2, 4};
// Merging a larger file costs more than it saves a restore.
constexpr limits::Tunable<uint64_t> kSmallFileBytes{"archive.small_file_bytes", uint64_t{1} << 20,
                                                    256, 16'384};
// With so many files, larger ones are merged too, or the target could no longer be listed.
constexpr limits::Tunable<size_t> kCrowdedFiles{"archive.crowded_files", 20'000, 4, 40};
constexpr uint64_t kCrowdedSizeFactor = 16;

// For each branch that a backup needs, the first segment that is needed.
std::map<BranchId, uint64_t> FindNeededSegments(const ArchiveUpkeep& upkeep) {
  std::map<BranchId, uint64_t> needed;
  const auto need = [&](const Timeline& timeline, uint64_t first) {
    for (const Timeline::Stretch& stretch : timeline.stretches) {
      if (stretch.last < first) continue;
      uint64_t& known = needed.try_emplace(stretch.branch.id, first).first->second;
      known = std::min(known, first);
    }
  };
  // Gaps do not count, because a listing during another leader's merge may show one.
  for (const Timeline& timeline : upkeep.listing.Timelines()) {
    if (!timeline.links.empty()) need(timeline, timeline.links.front().sequence);
  }
  need(upkeep.own, upkeep.own.links.empty() ? 0 : upkeep.own.links.front().sequence);
  return needed;
}

absl::Status RemoveFiles(Fiber& fiber, Target& target, std::span<const SegmentFileName> files) {
  for (const SegmentFileName& file : files) RETURN_IF_ERROR(target.Remove(fiber, file.ToString()));
  return absl::OkStatus();
}

// Finishes a merge that was interrupted. `contained` are in the order of the listing.
absl::Status RemoveDuplicates(Fiber& fiber, const ArchiveUpkeep& upkeep,
                              const SegmentFileName& merged,
                              std::span<const SegmentFileName> contained) {
  marks::Reach({"archive.merge_resumed"});
  const absl::Status read = VerifySegmentFile(fiber, upkeep.target, upkeep.key, merged);
  if (read.ok()) return RemoveFiles(fiber, upkeep.target, contained);
  if (!absl::IsDataLoss(read) && !absl::IsFailedPrecondition(read)) return read;
  uint64_t next = merged.first;
  for (const SegmentFileName& file : contained) {
    if (file.first <= next) next = std::max(next, file.last + 1);
  }
  return next > merged.last ? upkeep.target.Remove(fiber, merged.ToString()) : read;
}

absl::Status Merge(Fiber& fiber, const ArchiveUpkeep& upkeep,
                   std::span<const SegmentFileName> files) {
  SegmentFileName merged = files.back();
  merged.first = files.front().first;
  merged.bytes = 0;
  for (const SegmentFileName& file : files) merged.bytes += file.bytes;
  merged.nonce = static_cast<uint32_t>(upkeep.random.Draw("archive.nonce"));
  SegmentCursor cursor(upkeep.target, upkeep.key, upkeep.listing, upkeep.own);
  RETURN_IF_ERROR(StoreSegmentFile(fiber, upkeep.target, upkeep.key, upkeep.random, merged,
                                   [&](uint64_t sequence) -> absl::StatusOr<std::string> {
                                     ASSIGN_OR_RETURN(const Segment segment,
                                                      cursor.Read(fiber, sequence));
                                     return segment.Encode();
                                   }));
  marks::Reach({"archive.merged"});
  return RemoveFiles(fiber, upkeep.target, files);
}

}  // namespace

absl::Status DeleteExpiredSegments(Fiber& fiber, const ArchiveUpkeep& upkeep) {
  const uint64_t history = upkeep.own.newest().id.history;
  for (const BackupLink& link : upkeep.listing.links()) {
    if (link.branch.history == history && !upkeep.listing.verified_backups().contains(link.backup))
      RETURN_IF_ERROR(upkeep.target.Remove(fiber, link.ToString()));
  }
  if (upkeep.own.links.empty()) return absl::OkStatus();
  const std::map<BranchId, uint64_t> needed = FindNeededSegments(upkeep);
  // A successor or a copy of this cluster may be waiting for the first backup of its segments.
  const auto may_get_backup = [&](const SegmentFileName& file) {
    constexpr Duration kWrongClock = Seconds(3600);
    return file.until >= upkeep.own.links.back().from &&
           file.until - upkeep.own.until < kWrongClock;
  };
  for (const BranchId& branch : upkeep.listing.branches()) {
    if (branch.history != history) continue;
    const auto first = needed.find(branch);
    for (const SegmentFileName& file : upkeep.listing.FilesOf(branch)) {
      if ((first != needed.end() && file.last >= first->second) || may_get_backup(file)) continue;
      RETURN_IF_ERROR(upkeep.target.Remove(fiber, file.ToString()));
      marks::Reach({"archive.segment_expired"});
    }
  }
  return absl::OkStatus();
}

absl::Status MergeSegmentFiles(Fiber& fiber, const ArchiveUpkeep& upkeep, uint64_t unlinked) {
  if (upkeep.own.links.empty()) return absl::OkStatus();
  // A linked segment stays alone, so that all before it can expire with the previous backup.
  std::set<uint64_t> linked = {unlinked};
  for (const BackupLink& link : upkeep.own.links) linked.insert(link.sequence);
  const size_t per_merge = kFilesPerMerge();
  const uint64_t bytes_max =
      kSmallFileBytes() * (upkeep.listing.file_count() >= kCrowdedFiles() ? kCrowdedSizeFactor : 1);
  for (const Timeline::Stretch& stretch : upkeep.own.stretches) {
    const std::span<const SegmentFileName> files = upkeep.listing.FilesOf(stretch.branch.id);
    size_t run = 0;  // so many files before `at` are alike and can be merged
    for (size_t at = 0; at < files.size(); ++at) {
      const SegmentFileName& file = files[at];
      // The next leader goes on from the last segment, which must be quick to read.
      if (file.last > stretch.last || file.last == upkeep.own.last()) break;
      if (file.first <= upkeep.own.links.front().sequence) continue;
      size_t contained = 0;
      while (at + contained + 1 < files.size() && files[at + contained + 1].last <= file.last)
        ++contained;
      if (contained > 0) {
        RETURN_IF_ERROR(RemoveDuplicates(fiber, upkeep, file, files.subspan(at + 1, contained)));
        at += contained;
      }
      if (contained > 0 || file.count() > per_merge || file.bytes >= bytes_max ||
          linked.contains(file.last)) {
        run = 0;
        continue;
      }
      const bool continues =
          run > 0 && files[at - 1].last + 1 == file.first && files[at - 1].count() == file.count();
      run = continues ? run + 1 : 1;
      if (run < per_merge) continue;
      RETURN_IF_ERROR(Merge(fiber, upkeep, files.subspan(at + 1 - run, run)));
      run = 0;
    }
  }
  return absl::OkStatus();
}

}  // namespace lockstep::backups
