#include "framework/backups/log/upkeep.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <vector>

#include "absl/strings/strip.h"
#include "framework/backups/archive.h"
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
constexpr int kRefusedDeletionsMax = 10;

}  // namespace

// For each branch that a backup needs, the first segment that is needed.
std::map<BranchId, uint64_t> ArchiveUpkeep::FindNeededSegments() const {
  std::map<BranchId, uint64_t> needed;
  const auto need = [&](const Timeline& timeline, uint64_t first) {
    for (const Timeline::Stretch& stretch : timeline.stretches) {
      if (stretch.last < first) continue;
      uint64_t& known = needed.try_emplace(stretch.branch.id, first).first->second;
      known = std::min(known, first);
    }
  };
  // Gaps do not count, because a listing during another leader's merge may show one.
  for (const Timeline& timeline : listing_.Timelines()) {
    if (!timeline.links.empty()) need(timeline, timeline.links.front().sequence);
  }
  need(own_, own_.links.empty() ? 0 : own_.links.front().sequence);
  return needed;
}

// Stops at the first file that stays, but one such file must not end the upkeep of all others.
absl::Status ArchiveUpkeep::Remove(Fiber& fiber, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    const absl::Status removed = target_.Remove(fiber, name);
    if (removed.ok()) continue;
    first_refusal_.Update(removed);
    const bool goes_on = !absl::IsUnavailable(removed) && ++refusals_ < kRefusedDeletionsMax;
    return goes_on ? absl::OkStatus() : removed;
  }
  return absl::OkStatus();
}

absl::Status ArchiveUpkeep::Remove(Fiber& fiber, Files files) {
  return Remove(fiber, files | std::views::transform(&SegmentFileName::ToString) |
                           std::ranges::to<std::vector>());
}

// The file stays, because a restore may be able to read a part of it.
absl::Status ArchiveUpkeep::MarkDamaged(Fiber& fiber, const SegmentFileName& file) {
  RETURN_IF_ERROR(StoreMarker(fiber, target_, random_, file.ToString() + kDamagedSuffix));
  marks::Reach({"archive.damage_marked"});
  has_found_damage_ = true;
  return absl::OkStatus();
}

// Finishes a merge that was interrupted. `contained` are in the order of the listing.
absl::Status ArchiveUpkeep::RemoveDuplicates(Fiber& fiber, const SegmentFileName& merged,
                                             Files contained) {
  marks::Reach({"archive.merge_resumed"});
  absl::Status read = VerifySegmentFile(fiber, target_, key_, merged);
  if (read.ok()) return Remove(fiber, contained);
  if (!IsUnreadable(read)) return read;
  uint64_t next = merged.first;
  for (const SegmentFileName& file : contained) {
    if (file.first <= next) next = std::max(next, file.last + 1);
  }
  return next > merged.last ? Remove(fiber, {merged.ToString()}) : MarkDamaged(fiber, merged);
}

absl::Status ArchiveUpkeep::MergeFiles(Fiber& fiber, Files files) {
  SegmentFileName merged = files.back();
  merged.first = files.front().first;
  merged.bytes = 0;
  for (const SegmentFileName& file : files) merged.bytes += file.bytes;
  merged.nonce = static_cast<uint32_t>(random_.Draw("archive.nonce"));
  SegmentCursor cursor(target_, key_, listing_, own_);
  uint64_t unreadable = 0;
  const auto read = [&](uint64_t sequence) -> absl::StatusOr<std::string> {
    const absl::StatusOr<Segment> segment = cursor.Read(fiber, sequence);
    if (segment.ok()) return segment->Encode();
    if (IsUnreadable(segment.status())) unreadable = sequence;
    return segment.status();
  };
  const absl::Status stored = StoreSegmentFile(fiber, target_, key_, random_, merged, read);
  if (unreadable != 0)
    return MarkDamaged(fiber,
                       *std::ranges::lower_bound(files, unreadable, {}, &SegmentFileName::last));
  RETURN_IF_ERROR(stored);
  marks::Reach({"archive.merged"});
  return Remove(fiber, files);
}

absl::Status ArchiveUpkeep::DeleteExpired(Fiber& fiber) {
  const uint64_t history = own_.newest().id.history;
  for (const BackupLink& link : listing_.links()) {
    if (link.branch.history == history && !listing_.verified_backups().contains(link.backup))
      RETURN_IF_ERROR(Remove(fiber, {link.ToString()}));
  }
  for (const SegmentFileName& file : listing_.damaged()) {
    if (file.branch.id.history == history && listing_.FilesWith(file.branch.id, file.first).empty())
      RETURN_IF_ERROR(Remove(fiber, {file.ToString() + kDamagedSuffix}));
  }
  if (own_.links.empty()) return first_refusal_;
  const std::map<BranchId, uint64_t> needed = FindNeededSegments();
  // A successor or a copy of this cluster may be waiting for the first backup of its segments.
  const auto may_get_backup = [&](const SegmentFileName& file) {
    constexpr Duration kWrongClock = Seconds(3600);
    return file.until >= own_.links.back().from && file.until - own_.until < kWrongClock;
  };
  for (const BranchId& branch : listing_.branches()) {
    if (branch.history != history) continue;
    const auto first = needed.find(branch);
    for (const SegmentFileName& file : listing_.FilesOf(branch)) {
      if ((first != needed.end() && file.last >= first->second) || may_get_backup(file)) continue;
      RETURN_IF_ERROR(Remove(fiber, {file.ToString()}));
      marks::Reach({"archive.segment_expired"});
    }
  }
  return first_refusal_;
}

absl::Status ArchiveUpkeep::Merge(Fiber& fiber, uint64_t unlinked) {
  refusals_ = 0;
  if (own_.links.empty()) return absl::OkStatus();
  // A linked segment stays alone, so that all before it can expire with the previous backup.
  std::set<uint64_t> linked = {unlinked};
  for (const BackupLink& link : own_.links) linked.insert(link.sequence);
  const size_t per_merge = kFilesPerMerge();
  const uint64_t bytes_max =
      kSmallFileBytes() * (listing_.file_count() >= kCrowdedFiles() ? kCrowdedSizeFactor : 1);
  for (const Timeline::Stretch& stretch : own_.stretches) {
    const Files files = listing_.FilesOf(stretch.branch.id);
    size_t run = 0;  // so many files before `at` are alike and can be merged
    for (size_t at = 0; at < files.size(); ++at) {
      const SegmentFileName& file = files[at];
      // The next leader goes on from the last segment, which must be quick to read.
      if (file.last > stretch.last || file.last == own_.last()) break;
      if (file.first <= own_.links.front().sequence) continue;
      size_t contained = 0;
      while (at + contained + 1 < files.size() && files[at + contained + 1].last <= file.last)
        ++contained;
      const bool is_damaged = std::ranges::contains(listing_.damaged(), file);
      if (contained > 0 && !is_damaged)
        RETURN_IF_ERROR(RemoveDuplicates(fiber, file, files.subspan(at + 1, contained)));
      at += contained;
      if (contained > 0 || is_damaged || file.count() > per_merge || file.bytes >= bytes_max ||
          linked.contains(file.last)) {
        run = 0;
        continue;
      }
      const bool continues =
          run > 0 && files[at - 1].last + 1 == file.first && files[at - 1].count() == file.count();
      run = continues ? run + 1 : 1;
      if (run < per_merge) continue;
      RETURN_IF_ERROR(MergeFiles(fiber, files.subspan(at + 1 - run, run)));
      run = 0;
    }
  }
  return first_refusal_;
}

absl::Status DeleteStoppedArchive(Fiber& fiber, Target& target, const std::string& schedule,
                                  uint64_t series) {
  const auto names = target.List(fiber, ArchivePrefix(schedule));
  if (!names.ok() || names->empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const ArchiveListing listing, ArchiveListing::Read(fiber, target, schedule));
  std::set<uint64_t> expired;
  for (const BackupLink& link : listing.links()) {
    if (BackupName::Parse(link.backup)->series == series) expired.insert(link.branch.history);
  }
  for (const BackupLink& link : listing.links()) {
    if (listing.verified_backups().contains(link.backup)) expired.erase(link.branch.history);
  }
  // The links go last, because only they say whose the segments are.
  for (const std::string& name : *names) {
    const auto file = SegmentFileName::Parse(std::string(absl::StripSuffix(name, kDamagedSuffix)));
    if (file && expired.contains(file->branch.id.history))
      RETURN_IF_ERROR(target.Remove(fiber, name));
  }
  for (const BackupLink& link : listing.links()) {
    if (expired.contains(link.branch.history))
      RETURN_IF_ERROR(target.Remove(fiber, link.ToString()));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::backups
