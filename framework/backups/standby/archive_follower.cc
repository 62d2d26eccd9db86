#include "framework/backups/standby/archive_follower.h"

#include <algorithm>
#include <ranges>
#include <string>
#include <utility>

#include "framework/backups/log/segment_cursor.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {

ArchiveFollower::ArchiveFollower(const Key& key, replica::SequelSink& sink,
                                 const replica::BackupReader& backup, const BackupLink& link,
                                 const Timeline& timeline)
    : key_(key), sink_(sink), build_(link.build) {
  for (const auto& [group, summary] : std::views::zip(backup.manifest().groups, backup.summaries()))
    groups_.try_emplace(group.id, group.id, summary);
  // A later timeline may leave this one before the link. The backup then has what it repeats.
  for (const Timeline::Stretch& stretch : timeline.stretches) {
    if (stretch.branch.first <= link.sequence)
      path_.push_back({stretch.branch, std::min(stretch.last, link.sequence)});
  }
}

std::optional<uint64_t> ArchiveFollower::LastSharedWith(const Timeline& timeline) const {
  for (const Timeline::Stretch& own : path_ | std::views::reverse) {
    const auto theirs =
        std::ranges::find(timeline.stretches, own.branch, &Timeline::Stretch::branch);
    if (theirs != timeline.stretches.end()) return std::min(own.last, theirs->last);
  }
  return std::nullopt;
}

bool ArchiveFollower::CanReachEndOf(const ArchiveListing& listing, const Timeline& timeline) const {
  const std::optional<uint64_t> shared = LastSharedWith(timeline);
  if (!shared) return false;
  for (uint64_t sequence = *shared + 1; sequence <= timeline.last();) {
    const Branch& branch = *timeline.BranchAt(sequence);
    const auto files = listing.FilesWith(branch.id, sequence);
    const auto is_intact = [&](const auto* file) {
      return !std::ranges::contains(listing.damaged(), *file);
    };
    const auto intact = std::ranges::find_if(files, is_intact);
    if (intact == files.end()) return false;
    // The file may go on in a branch that this timeline has left.
    sequence = timeline.Has(branch.id, (*intact)->last) ? (*intact)->last + 1 : sequence + 1;
  }
  return true;
}

absl::Status ArchiveFollower::Advance(Fiber& fiber, Target& target, const ArchiveListing& listing,
                                      const Timeline& timeline) {
  const uint64_t shared = *LastSharedWith(timeline);
  const bool goes_back =
      shared < path_.back().last || !timeline.Has(path_.back().branch.id, shared);
  marks::Sometimes(goes_back, {"standby.branch_abandoned"});
  // Its entries were committed, so the next leader's segments repeat them.
  while (!timeline.Has(path_.back().branch.id, shared)) path_.pop_back();
  path_.back().last = shared;
  if (goes_back) ends_.clear();
  // The last segment says where the groups must end.
  const uint64_t first = ends_.empty() ? std::min(shared + 1, timeline.last()) : shared + 1;
  SegmentCursor cursor(target, key_, listing, timeline);
  for (uint64_t sequence = first; sequence <= timeline.last(); ++sequence) {
    ASSIGN_OR_RETURN(const Segment segment, cursor.Read(fiber, sequence));
    RETURN_IF_ERROR(Take(fiber, *timeline.BranchAt(sequence), segment));
  }
  return ApplyPending(fiber);
}

absl::StatusOr<bool> ArchiveFollower::AdvanceInBranch(Fiber& fiber, Target& target) {
  const Branch branch = path_.back().branch;
  const uint64_t before = path_.back().last;
  const auto next_prefix = [&] {
    return SegmentFileName::PrefixOfHundred(branch, path_.back().last + 1);
  };
  for (std::string prefix; std::exchange(prefix, next_prefix()) != next_prefix();) {
    ASSIGN_OR_RETURN(const std::vector<std::string> names, target.List(fiber, prefix));
    for (const std::string& text : names) {
      const std::optional<SegmentFileName> name = SegmentFileName::Parse(text);
      if (!name || name->first != path_.back().last + 1) continue;
      ASSIGN_OR_RETURN(SegmentFileReader file, SegmentFileReader::Open(fiber, target, key_, *name));
      while (name->Has(file.next_sequence())) {
        ASSIGN_OR_RETURN(const Segment segment, file.Next(fiber));
        RETURN_IF_ERROR(Take(fiber, branch, segment));
      }
    }
  }
  RETURN_IF_ERROR(ApplyPending(fiber));
  return path_.back().last > before;
}

bool ArchiveFollower::is_at_segment() const {
  return !ends_.empty() && std::ranges::all_of(groups_, [this](const auto& group) {
    const auto end = ends_.find(group.first);
    return end != ends_.end() && end->second == group.second.index();
  });
}

absl::Status ArchiveFollower::Take(Fiber& fiber, const Branch& branch, const Segment& segment) {
  absl::Status taken = TakeGroups(fiber, segment);
  is_broken_ |= !taken.ok();
  RETURN_IF_ERROR(taken);
  if (path_.back().branch != branch) path_.push_back({branch});
  path_.back().last = segment.sequence;
  until_ = segment.until;
  stamp_ = segment.stamp;
  size_t bytes = 0;
  for (const GroupReplay& group : groups_ | std::views::values) bytes += group.pending_bytes();
  return bytes < kReplayChunkBytes() ? absl::OkStatus() : ApplyPending(fiber);
}

absl::Status ArchiveFollower::TakeGroups(Fiber& fiber, const Segment& segment) {
  // A new build uploads what its predecessor has applied, too.
  if (segment.build != build_) build_ = replica::kUnknownBuild;
  ends_.clear();
  for (const Segment::Group& group : segment.groups) {
    const GroupId id = group.part.group;
    const auto [replay, is_new] = groups_.try_emplace(id, id, replica::BackupGroupSummary());
    if (is_new) RETURN_IF_ERROR(sink_.AddGroup(fiber, {id, group.hosted}));
    // A partition's entries may be later than the segment's timestamp. The promotion cuts its rows.
    RETURN_IF_ERROR(replay->second.Take(
        group.part, build_, [](const raft::Entry&) { return true; }, /*may_extend=*/false));
    ends_[id] = group.part.last.index;
  }
  return absl::OkStatus();
}

absl::Status ArchiveFollower::ApplyPending(Fiber& fiber) {
  for (auto& [id, group] : groups_) {
    for (;;) {
      replica::ArchivedEntries chunk = group.NextChunk(/*may_lack_causes=*/true);
      if (chunk.entries.empty()) break;
      absl::Status applied = sink_.Apply(fiber, replica::MakeArchivedChunk(id, std::move(chunk)));
      is_broken_ |= !applied.ok();
      RETURN_IF_ERROR(applied);
    }
  }
  return absl::OkStatus();
}

}  // namespace lockstep::backups
