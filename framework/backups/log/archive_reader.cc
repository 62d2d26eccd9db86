#include "framework/backups/log/archive_reader.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/backups/archive.h"
#include "framework/backups/log/group_replay.h"
#include "framework/backups/log/segment_cursor.h"
#include "framework/base/checksum.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/envelope.h"
#include "framework/replica/keyed_results.h"
#include "framework/replica/replay_check.h"

namespace lockstep::backups {
namespace {

// `linked`: the group's last entry before the first segment. Up to there, times prove nothing,
// because the clock may have been set back since. A restore can also cut a partition's rows.
bool IsBackupTooNew(GroupId group, const GroupReplay& replay, raft::Index linked,
                    const RestorePlan& plan) {
  raft::Entry last;
  last.index = replay.index();
  last.timestamp_ns = replay.time().ns;
  return last.index > linked && !plan.partitions.contains(group) && !plan.Includes(group, last);
}

class ArchiveAsBackup final {
 public:
  ArchiveAsBackup(Target& target, const Key& key, const RestorePlan& plan,
                  ReplayedCommands* commands, const replica::BackupOutput& output)
      : target_(target), key_(key), plan_(plan), commands_(commands), writer_(output) {}

  absl::Status Write(Fiber& fiber) {
    if (absl::Status copied = CopyBackup(fiber); !copied.ok()) {
      if (!absl::IsDataLoss(copied) && !absl::IsNotFound(copied)) return copied;
      return absl::DataLossError(
          absl::StrCat(plan_.range.link.backup, ": ", copied.message(),
                       ". To start from an older backup, name that in place of the directory"));
    }
    SegmentCursor cursor(target_, key_, plan_.listing, plan_.timeline);
    for (uint64_t sequence = plan_.range.link.sequence + 1; sequence <= plan_.last; ++sequence) {
      const absl::StatusOr<Segment> segment = cursor.Read(fiber, sequence);
      const absl::Status taken = segment.ok() ? Take(*segment) : segment.status();
      if (!taken.ok()) return plan_.RefuseSegment(fiber, target_, key_, sequence, taken);
      if (CountPendingBytes() < kReplayChunkBytes()) continue;
      RETURN_IF_ERROR(WritePending(fiber, /*may_lack_causes=*/false));
      // It is slower to restore the rest now, but memory is bounded.
      if (CountPendingBytes() >= kReplayChunkBytes())
        RETURN_IF_ERROR(WritePending(fiber, /*may_lack_causes=*/true));
    }
    ExtendCatalogIfNeeded();
    RETURN_IF_ERROR(WritePending(fiber, /*may_lack_causes=*/false));
    RETURN_IF_ERROR(WritePending(fiber, /*may_lack_causes=*/true));
    return writer_.Finish(fiber);
  }

 private:
  // The catalog and the partitions have different clocks. A restore can use a catalog that is a
  // moment newer, as in every backup, but not one that lacks the target of a split.
  void ExtendCatalogIfNeeded() {
    const auto is_unlisted = [this](GroupId group) {
      return !listed_.contains(group) && groups_.at(group).time() != WallTime();
    };
    if (plan_.only_group || std::ranges::none_of(plan_.partitions, is_unlisted)) return;
    marks::Reach({"archive.catalog_extended"});
    if (groups_.contains(catalog_)) groups_.at(catalog_).Extend();
  }

  bool IsLeftOut(GroupId group) const { return plan_.only_group.value_or(group) != group; }

  size_t CountPendingBytes() const {
    size_t bytes = 0;
    for (const GroupReplay& group : groups_ | std::views::values) bytes += group.pending_bytes();
    return bytes;
  }

  replica::BackupManifest ManifestOf(replica::BackupManifest manifest) const {
    // Members that were restored to different points must refuse each other.
    const RestorePoint::Entry before = plan_.point.before.value_or(RestorePoint::Entry());
    manifest.id =
        base::Checksum64(absl::StrCat(plan_.timeline.BranchAt(plan_.last)->id.random, " ",
                                      plan_.last, " ", plan_.point.time.value_or(WallTime()).ns,
                                      " ", before.group.value(), " ", before.index.value()),
                         manifest.id);
    manifest.timestamp = std::max(manifest.timestamp, plan_.stamp);
    for (const replica::BackupGroup& group : plan_.groups) {
      if (!std::ranges::contains(manifest.groups, group.id, &replica::BackupGroup::id))
        manifest.groups.push_back(group);
    }
    std::erase_if(manifest.groups, [this](const auto& group) { return IsLeftOut(group.id); });
    return manifest;
  }

  absl::Status CopyBackup(Fiber& fiber) {
    const std::string& name = plan_.range.link.backup;
    ASSIGN_OR_RETURN(auto file, target_.Open(fiber, name));
    ASSIGN_OR_RETURN(replica::BackupReader backup, ReadBackup(fiber, std::move(file), name, key_));
    const replica::BackupManifest manifest = ManifestOf(backup.manifest());
    RETURN_IF_ERROR(writer_.Begin(fiber, manifest));
    for (;;) {
      ASSIGN_OR_RETURN(const std::optional<replica::BackupChunk> chunk, backup.Next(fiber));
      if (!chunk) break;
      if (IsLeftOut(chunk->group)) continue;
      RETURN_IF_ERROR(writer_.Add(fiber, replica::EncodeBackupChunk(*chunk)));
    }
    BackupGroups summaries;
    for (const auto& [group, one] : std::views::zip(backup.manifest().groups, backup.summaries()))
      summaries[group.id] = one;
    listed_.insert_range(summaries | std::views::keys);
    if (manifest.is_offline) return absl::DataLossError("the backup is not a scheduled one");
    for (const replica::BackupGroup& group : manifest.groups)
      groups_.try_emplace(group.id, group.id, summaries[group.id]);
    return absl::OkStatus();
  }

  absl::Status Take(const Segment& segment) {
    // A new build uploads what its predecessor has applied, too.
    if (segment.build != build_) build_ = replica::kUnknownBuild;
    for (const Segment::Group& group : segment.groups) {
      if (IsLeftOut(group.part.group)) continue;
      const auto replay = groups_.find(group.part.group);
      if (replay == groups_.end()) return absl::DataLossError("a segment has an unknown group");
      if (!until_ && IsBackupTooNew(replay->first, replay->second, group.part.after.index, plan_)) {
        return absl::DataLossError(
            absl::StrCat(plan_.range.link.backup, " is newer than the archive says"));
      }
      const bool is_catalog = group.part.group == segment.catalog;
      const auto includes = [&](const raft::Entry& entry) {
        return plan_.Includes(group.part.group, entry);
      };
      RETURN_IF_ERROR(replay->second.Take(group.part, build_, includes, is_catalog));
    }
    const auto replays = groups_ | std::views::values;
    const bool is_complete = std::exchange(until_, segment.until).value_or(segment.until) < until_;
    if (is_complete && std::ranges::none_of(replays, &GroupReplay::is_cut))
      std::ranges::for_each(replays, &GroupReplay::OnCompleteSegment);
    catalog_ = segment.catalog;
    if (is_complete && groups_.contains(catalog_) && !groups_.at(catalog_).is_cut()) {
      for (const Segment::Group& group : segment.groups) listed_.insert(group.part.group);
    }
    return absl::OkStatus();
  }

  void Count(const replica::ArchivedEntries& chunk) const {
    if (commands_ == nullptr) return;
    for (const raft::Entry& entry : chunk.entries) {
      if (!replica::HasMachineCommand(entry)) continue;
      ++commands_->all;
      commands_->without_outcome += chunk.outcomes.At(entry.index) ? 0 : 1;
    }
  }

  absl::Status WritePending(Fiber& fiber, bool may_lack_causes) {
    for (auto& [id, group] : groups_) {
      for (;;) {
        replica::ArchivedEntries chunk = group.NextChunk(may_lack_causes);
        if (chunk.entries.empty()) break;
        Count(chunk);
        if (plan_.omits_outcomes) chunk.outcomes = {};
        const std::string encoded =
            replica::EncodeBackupChunk(replica::MakeArchivedChunk(id, std::move(chunk)));
        RETURN_IF_ERROR(writer_.Add(fiber, encoded));
      }
    }
    return absl::OkStatus();
  }

  Target& target_;
  const Key& key_;
  const RestorePlan& plan_;
  ReplayedCommands* const commands_;
  replica::BackupWriter writer_;
  std::map<GroupId, GroupReplay> groups_;
  GroupId catalog_;
  std::set<GroupId> listed_;                 // the catalog has these groups at the restore point
  std::optional<WallTime> until_;            // of the last segment
  uint64_t build_ = plan_.range.link.build;  // that has applied all entries since the backup
};

// The branch's first segment that may have entries from after the plan's instant.
uint64_t FirstLaterSegment(const RestorePlan& plan, const Branch& branch) {
  if (plan.timeline.Has(branch.id, branch.first)) {
    const uint64_t restored = plan.point.goes_back() ? plan.range.link.sequence : plan.last;
    return std::max(branch.first, restored + 1);
  }
  uint64_t first = plan.listing.FilesOf(branch.id).front().first;
  if (branch.IsLaterThan(plan.timeline.newest())) return first;
  for (const SegmentFileName& file : plan.listing.FilesOf(branch.id)) {
    // A segment may have entries from after its time, though hardly from much later.
    if (plan.instant - file.until > kLeaderClockTolerance) first = std::max(first, file.last + 1);
  }
  return first;
}

// From when on a copy of the cluster may have written this timeline.
WallTime DisputedSince(const Timeline& timeline, const std::vector<Timeline>& all) {
  WallTime since{INT64_MAX};
  for (const Timeline& other : all)
    since = std::min(since, timeline.RivalsSince(other).value_or(since));
  return since;
}

}  // namespace

absl::Status WithArchive(Fiber& fiber, Target& target, const Key& key, const RestorePlan& plan,
                         const replica::BackupUse& use, ReplayedCommands* commands) {
  const auto write = [&](Fiber& own, const replica::BackupOutput& output) {
    return ArchiveAsBackup(target, key, plan, commands, output).Write(own);
  };
  return replica::PipeBackup(fiber, write, use);
}

absl::StatusOr<bool> VisitLaterCommands(Fiber& fiber, Target& target, const Key& key,
                                        const RestorePlan& plan, GroupId group,
                                        absl::FunctionRef<void(const LaterCommand&)> visit) {
  bool is_complete = true;
  std::set<std::pair<BranchId, uint64_t>> seen;  // stretches, by their ends
  std::set<BranchId> roots;
  const std::vector<Timeline> timelines = plan.listing.Timelines();
  for (const Timeline& timeline : timelines) {
    const Branch& restored = plan.timeline.newest();
    if (timeline.until < plan.instant && !timeline.newest().IsLaterThan(restored)) continue;
    if (plan.timeline.Succeeds(timeline)) continue;
    const bool is_other = timeline.newest().id.history != restored.id.history;
    // The entries between two timelines are in neither.
    const Branch& root = timeline.stretches.front().branch;
    is_complete &= is_other || (root.begun <= plan.instant && !root.IsLaterThan(restored));
    const WallTime disputed = DisputedSince(timeline, timelines);
    // The next leader has uploaded again what a branch has that it abandoned.
    const bool is_abandoned = !roots.insert(root.id).second && disputed > timeline.until;
    SegmentCursor cursor(target, key, plan.listing, timeline);
    for (const Timeline::Stretch& stretch : timeline.stretches) {
      if (!seen.emplace(stretch.branch.id, stretch.last).second) continue;
      for (uint64_t sequence = FirstLaterSegment(plan, stretch.branch); sequence <= stretch.last;
           ++sequence) {
        const absl::StatusOr<Segment> segment = cursor.Read(fiber, sequence);
        if (!segment.ok() && !IsUnreadable(segment.status())) return segment.status();
        const Segment::Group* const found = segment.ok() ? segment->Find(group) : nullptr;
        const auto archived = found != nullptr ? found->part.Decode() : std::nullopt;
        is_complete &= is_other || is_abandoned || archived.has_value();
        // Another cluster's files may all need another key.
        if (!archived && is_other) break;
        if (!archived) continue;
        const bool is_planned = plan.timeline.Has(stretch.branch.id, sequence);
        for (const raft::Entry& entry : archived->entries) {
          const bool is_later = is_planned ? !plan.Includes(group, entry)
                                           : stretch.branch.IsLaterThan(restored) ||
                                                 entry.timestamp_ns > plan.instant.ns;
          if (entry.kind != raft::EntryKind::kCommand || !is_later) continue;
          const auto envelope = replica::DecodeEnvelope(*entry.payload);
          // A restore to a time after two versions have parted has chosen one of them.
          const bool may_be_copy =
              entry.timestamp_ns >= disputed.ns && !(is_planned && plan.instant >= disputed);
          if (const auto command = replica::MachineCommand(envelope->kind, envelope->command))
            visit({*command, {entry.timestamp_ns}, is_other || may_be_copy});
        }
      }
    }
  }
  return is_complete;
}

}  // namespace lockstep::backups
