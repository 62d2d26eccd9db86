#include "framework/backups/log/restore_plan.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/backups/archive.h"
#include "framework/backups/log/segment_cursor.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

constexpr size_t kDescribedRangesMax = 20;

// Names for each timeline its newest backup that leads to `time`, or else its oldest.
std::string NameBackups(const std::vector<const Timeline*>& timelines,
                        std::optional<WallTime> time) {
  std::string text = "Name one of these backups in place of the directory:";
  std::set<std::string> named;
  for (const Timeline* const timeline : timelines) {
    if (timeline->ranges.empty()) continue;
    const RestorableRange* chosen = &timeline->ranges.front();
    for (const RestorableRange& range : timeline->ranges) {
      if (!time || range.link.from <= *time) chosen = &range;
    }
    if (!named.insert(chosen->link.backup).second) continue;
    absl::StrAppend(&text, "\n  ", chosen->link.backup, ", of history ",
                    absl::Hex(chosen->link.branch.history, absl::kZeroPad16),
                    ", is continued until ", FormatInstant(chosen->until));
  }
  return text;
}

void EndBeforeDamage(const ArchiveListing& listing, const Timeline& timeline,
                     RestorableRange& range) {
  for (const SegmentFileName& file : listing.damaged()) {
    if (!timeline.Has(file.branch.id, file.first) || file.last <= range.link.sequence ||
        file.first > range.last)
      continue;
    range.last = file.first - 1;
    const Branch* const branch = timeline.BranchAt(range.last);
    const auto intact =
        branch != nullptr ? listing.TimelineTo(branch->id, range.last) : std::nullopt;
    range.until = intact ? intact->until : WallTime();
  }
}

class RestorePlanner final {
 public:
  RestorePlanner(Target& target, const Key& key, const ArchiveListing& listing,
                 const std::string& backup)
      : target_(target), key_(key), listing_(listing), backup_(backup) {
    for (Timeline& timeline : listing.Timelines()) {
      if (!backup.empty()) {
        if (!std::ranges::contains(timeline.links, backup, &BackupLink::backup)) continue;
        std::erase_if(timeline.ranges,
                      [&](const auto& range) { return range.link.backup != backup; });
      }
      timelines_.push_back(std::move(timeline));
    }
  }

  absl::StatusOr<RestorePlan> Plan(Fiber& fiber, const RestorePoint& point) {
    if (timelines_.empty()) {
      return absl::NotFoundError(
          backup_.empty() ? "there is no log archive here: name the directory or prefix of a "
                            "schedule with archive=on, or a backup without --at and --before"
                          : "no log archive continues this backup: restore it without --at and "
                            "--before, or name its directory");
    }
    if (point.before) return PlanBefore(fiber, *point.before);
    return point.time ? PlanAt(fiber, *point.time) : PlanLatest(fiber);
  }

 private:
  std::string WhatCanBeRestored() const {
    std::vector<std::string> lines = DescribeRanges(listing_);
    if (lines.empty()) return "No instant can be restored; restore a backup without --at";
    lines.resize(std::min(lines.size(), kDescribedRangesMax));
    return absl::StrCat("These instants can be restored, and --at latest takes the very end:\n  ",
                        absl::StrJoin(lines, "\n  "));
  }

  absl::Status CheckOneCluster(const std::vector<const Timeline*>& candidates,
                               std::optional<WallTime> time) const {
    const auto history = [](const Timeline* one) { return one->newest().id.history; };
    if (history(std::ranges::min(candidates, {}, history)) ==
        history(std::ranges::max(candidates, {}, history)))
      return absl::OkStatus();
    return absl::FailedPreconditionError(
        "several clusters have archived here, as happens after a restore. " +
        NameBackups(candidates, time));
  }

  // Without a time, any rival counts.
  absl::Status CheckNoRival(const Timeline& chosen, std::optional<WallTime> time) const {
    for (const Timeline& other : timelines_) {
      std::optional<WallTime> since = chosen.RivalsSince(other);
      // A copy that has had a gap seems to succeed the original too.
      for (const Timeline& third : timelines_) {
        if (!since && chosen.Succeeds(other) && chosen.Succeeds(third) &&
            chosen.stretches.front().branch.begun < other.until)
          since = other.RivalsSince(third);
      }
      if (!since || (time && *time < *since)) continue;
      return absl::FailedPreconditionError(absl::StrCat(
          "the archive has two versions of the time since ", FormatInstant(*since),
          ": a copy of the cluster has written here too, or its clock was set back. Choose an "
          "earlier time, or a backup that only one version continues. ",
          NameBackups({&chosen, &other}, time)));
    }
    return absl::OkStatus();
  }

  std::optional<ClusterId> ReadCluster(Fiber& fiber, const std::string& backup) {
    auto file = target_.Open(fiber, backup);
    if (!file.ok()) return std::nullopt;
    const auto read = ReadBackup(fiber, *std::move(file), backup, key_);
    if (!read.ok()) return std::nullopt;
    return read->manifest().public_cluster.value_or(read->manifest().cluster);
  }

  // `chosen` may end at a gap, or the archive may have stopped long ago while its backups went on.
  absl::Status CheckIsTheEnd(Fiber& fiber, const Timeline& chosen) {
    const auto refuse = [&](const std::string& later) {
      return absl::FailedPreconditionError(
          absl::StrCat("these segments end at ", FormatInstant(chosen.until), ", but ", later,
                       ". To use them anyway, pass that instant to --at. ", WhatCanBeRestored()));
    };
    const Branch& own = chosen.newest();
    for (const Timeline& other : listing_.Timelines()) {
      const Branch& theirs = other.newest();
      if (theirs.id.history != own.id.history || chosen.RivalsSince(other)) continue;
      // A deposed leader may begin a generation, while its successor goes on with the older one.
      if (own.IsLaterThan(theirs) && own.term >= theirs.term) continue;
      if (theirs.IsLaterThan(own) || other.until - chosen.until > kLeaderClockTolerance)
        return refuse("the archive goes on after a gap");
    }
    const BackupName linked = *BackupName::Parse(chosen.links.back().backup);
    std::set<uint64_t> foreign;  // the series of other clusters
    for (const std::string& file : listing_.verified_backups() | std::views::reverse) {
      const BackupName name = *BackupName::Parse(file);
      const bool is_same_series = name.series == linked.series;
      if (name.time - chosen.until <= kLeaderClockTolerance || foreign.contains(name.series) ||
          (is_same_series && name.schedule == linked.schedule && name.sequence < linked.sequence) ||
          std::ranges::contains(listing_.links(), file, &BackupLink::backup))
        continue;
      // Two schedules of one cluster need not share their series.
      const auto cluster = is_same_series ? std::nullopt : ReadCluster(fiber, file);
      if (!cluster || cluster == ReadCluster(fiber, linked.ToString()).value_or(*cluster))
        return refuse("the backup " + file +
                      (cluster || is_same_series
                           ? " is newer, and restores without --at"
                           : " is newer and cannot be read, so it may be this cluster's"));
      foreign.insert(name.series);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<RestorePlan> PlanLatest(Fiber& fiber) {
    std::vector<const Timeline*> all;
    all.reserve(timelines_.size());
    for (const Timeline& one : timelines_) all.push_back(&one);
    RETURN_IF_ERROR(CheckOneCluster(all, std::nullopt));
    const Timeline& newest = *std::ranges::find_if(timelines_, [this](const Timeline& one) {
      return std::ranges::none_of(timelines_, [&](const Timeline& other) {
        return other.newest().IsLaterThan(one.newest());
      });
    });
    RETURN_IF_ERROR(CheckNoRival(newest, std::nullopt));
    if (newest.RangeToEnd() == nullptr) {
      return absl::DataLossError(
          absl::StrCat("the archive goes on until ", FormatInstant(newest.until), ", but ",
                       newest.ranges.empty()
                           ? "no backup precedes its last segments"
                           : absl::StrCat("segment ", newest.ranges.back().last + 1, " is missing"),
                       ". Pass the last good instant to --at. ", WhatCanBeRestored()));
    }
    RETURN_IF_ERROR(CheckIsTheEnd(fiber, newest));
    RestorePlan plan{listing_, newest, newest.ranges.back(), newest.last(), {}, newest.until};
    RETURN_IF_ERROR(ReadToEnd(fiber, plan));
    return plan;
  }

  absl::StatusOr<RestorePlan> PlanAt(Fiber& fiber, WallTime time) {
    std::vector<const Timeline*> candidates;
    const Timeline* chosen = nullptr;
    const RestorableRange* newest = nullptr;
    for (const Timeline& timeline : timelines_) {
      for (const RestorableRange& range : timeline.ranges) {
        if (!range.Covers(time)) continue;
        candidates.push_back(&timeline);
        if (newest != nullptr && newest->link.from >= range.link.from) continue;
        chosen = &timeline;
        newest = &range;
      }
    }
    if (newest == nullptr) {
      return absl::OutOfRangeError(absl::StrCat(FormatInstant(time), " is outside the archive",
                                                NameGapAt(time), ". ", WhatCanBeRestored()));
    }
    RETURN_IF_ERROR(CheckOneCluster(candidates, time));
    RETURN_IF_ERROR(CheckNoRival(*chosen, time));
    for (const Timeline& other : timelines_) {
      // The older generation claims all times up to its wrong clock, also where the newer has none.
      const bool is_twice =
          (other.Succeeds(*chosen) && other.stretches.front().branch.begun <= time) ||
          (chosen->Succeeds(other) && std::ranges::contains(candidates, &other));
      if (!is_twice) continue;
      return absl::FailedPreconditionError(
          "the archive has that time twice, because the cluster's clock was set back. " +
          NameBackups({chosen, &other}, time));
    }
    RestorePlan plan{listing_, *chosen, *newest, newest->link.sequence, {.time = time}, time};
    RETURN_IF_ERROR(ReadToEnd(fiber, plan));
    return plan;
  }

  std::string NameGapAt(WallTime time) const {
    for (const Timeline& timeline : timelines_) {
      for (const RestorableRange& range : timeline.ranges | std::views::reverse) {
        if (range.until < time && time <= timeline.until)
          return absl::StrCat(", because segment ", range.last + 1, " is missing");
      }
    }
    return "";
  }

  // The range's first segment that has the entry or a later one.
  absl::StatusOr<std::optional<Segment>> Search(Fiber& fiber, const Timeline& timeline,
                                                const RestorableRange& range,
                                                const RestorePoint::Entry& entry) {
    SegmentCursor cursor(target_, key_, listing_, timeline);
    absl::StatusOr<std::optional<Segment>> found = std::nullopt;
    uint64_t low = range.link.sequence + 1;
    for (uint64_t end = range.last + 1; low < end;) {
      const uint64_t middle = low + (end - low) / 2;
      absl::StatusOr<Segment> segment = cursor.Read(fiber, middle);
      if (!segment.ok() && !IsUnreadable(segment.status())) return segment.status();
      const Segment::Group* const group = segment.ok() ? segment->Find(entry.group) : nullptr;
      if (segment.ok() && (group == nullptr || group->part.last.index < entry.index)) {
        low = middle + 1;
        continue;
      }
      // The range restores nothing after a damaged segment, so the search goes on before it.
      found = std::move(segment);
      end = middle;
    }
    if (found.ok()) return found;
    return RestorePlan{listing_, timeline, range, low, {}}.RefuseSegment(fiber, target_, key_, low,
                                                                         found.status());
  }

  // Nothing if the timeline cannot restore the state before that entry.
  absl::StatusOr<std::optional<RestorePlan>> PlanBeforeIn(Fiber& fiber, const Timeline& timeline,
                                                          const RestorePoint::Entry& entry) {
    for (const RestorableRange& range : timeline.ranges | std::views::reverse) {
      ASSIGN_OR_RETURN(const std::optional<Segment> segment, Search(fiber, timeline, range, entry));
      if (!segment) continue;
      if (segment->Find(entry.group)->is_stamped) {
        return absl::OutOfRangeError(absl::StrCat(
            "group ", entry.group.value(),
            " is a partition, and all partitions end at one timestamp: use --at with a later time, "
            "and --partitions-at with the last timestamp to keep"));
      }
      const replica::ArchivePart& part = segment->Find(entry.group)->part;
      if (part.after.index >= entry.index) continue;
      const std::optional<replica::ArchivedEntries> archived = part.Decode();
      if (!archived) return absl::DataLossError("a segment has malformed entries");
      const WallTime time{archived->entries[entry.index - part.after.index - 1].timestamp_ns - 1};
      if (range.link.from <= time)
        return RestorePlan{listing_, timeline, range, segment->sequence, {time, entry}, time};
    }
    return std::nullopt;
  }

  absl::StatusOr<RestorePlan> PlanBefore(Fiber& fiber, const RestorePoint::Entry& entry) {
    // Every cluster has an entry with that index.
    std::vector<const Timeline*> candidates;
    for (const Timeline& one : timelines_) {
      if (!one.ranges.empty()) candidates.push_back(&one);
    }
    if (!candidates.empty()) RETURN_IF_ERROR(CheckOneCluster(candidates, WallTime()));
    std::set<std::string> searched;
    for (const Timeline* const timeline : candidates) {
      // An abandoned branch adds nothing to the timeline that went on, and its end may be damaged.
      bool is_new = false;
      for (const RestorableRange& range : timeline->ranges)
        is_new |= searched.insert(range.link.backup).second;
      if (!is_new) continue;
      ASSIGN_OR_RETURN(std::optional<RestorePlan> plan, PlanBeforeIn(fiber, *timeline, entry));
      if (!plan) continue;
      RETURN_IF_ERROR(CheckNoRival(*timeline, plan->instant));
      RETURN_IF_ERROR(ReadToEnd(fiber, *plan));
      return *std::move(plan);
    }
    return absl::OutOfRangeError(absl::StrCat("entry ", entry.index.value(), " of group ",
                                              entry.group.value(), " is outside the archive. ",
                                              WhatCanBeRestored()));
  }

  // Moves `plan.last` to the first segment that is complete up to the instant, and takes its
  // groups. Later segments do not matter, so members that restore from a growing archive agree.
  absl::Status ReadToEnd(Fiber& fiber, RestorePlan& plan) {
    while (plan.last < plan.range.last) {
      const auto files = listing_.FilesWith(plan.timeline.BranchAt(plan.last)->id, plan.last);
      if (!files.empty() && files.back()->until >= plan.instant) break;
      const uint64_t next = files.empty() ? plan.last + 1 : files.back()->last + 1;
      // The file may go on in a branch that this timeline has left.
      const bool is_whole = files.empty() || plan.timeline.Has(files.back()->branch.id, next - 1);
      plan.last = std::min(plan.range.last, is_whole ? next : plan.last + 1);
    }
    SegmentCursor cursor(target_, key_, listing_, plan.timeline);
    for (;; ++plan.last) {
      const absl::StatusOr<Segment> segment = cursor.Read(fiber, plan.last);
      if (!segment.ok())
        return plan.RefuseSegment(fiber, target_, key_, plan.last, segment.status());
      if (segment->until < plan.instant && plan.last < plan.range.last) continue;
      if (segment->until < plan.instant && !plan.point.before) {
        return plan.RefuseSegment(fiber, target_, key_, plan.last + 1,
                                  absl::DataLossError("a segment is missing"));
      }
      for (const Segment::Group& group : segment->groups) {
        plan.groups.push_back({group.part.group, group.hosted});
        if (group.is_stamped) plan.partitions.insert(group.part.group);
      }
      plan.stamp = segment->stamp;
      return plan.point.time && plan.stamp != 0 ? FindStamp(fiber, cursor, *segment, plan)
                                                : absl::OkStatus();
    }
  }

  // Lowers `plan.stamp` to the timestamp of the plan's instant. The two differ by seconds after an
  // election, and by more after a wrong clock.
  absl::Status FindStamp(Fiber& fiber, SegmentCursor& cursor, Segment segment, RestorePlan& plan) {
    const auto begins_later = [&] {
      return !segment.clock.empty() && segment.clock.front().time > plan.instant;
    };
    // A backlog takes several segments.
    while (begins_later() && segment.sequence > plan.range.link.sequence + 1) {
      absl::StatusOr<Segment> earlier = cursor.Read(fiber, segment.sequence - 1);
      if (!earlier.ok())
        return plan.RefuseSegment(fiber, target_, key_, segment.sequence - 1, earlier.status());
      segment = *std::move(earlier);
    }
    // Without a reading, the clock had not begun, and no partition had been written to.
    int64_t stamp = plan.instant.ns;
    for (const replica::ClockReading& reading : segment.clock) {
      if (reading.time <= plan.instant) stamp = reading.StampAt(plan.instant);
    }
    plan.stamp = std::min(plan.stamp, stamp);
    return absl::OkStatus();
  }

  Target& target_;
  const Key& key_;
  const ArchiveListing& listing_;
  const std::string& backup_;
  std::vector<Timeline> timelines_;  // that continue `backup_`, with only its range
};

}  // namespace

absl::StatusOr<RestorePlan> RestorePlan::Make(Fiber& fiber, Target& target, const Key& key,
                                              const std::string& backup,
                                              const RestorePoint& point) {
  ASSIGN_OR_RETURN(const ArchiveListing listing, ArchiveListing::Read(fiber, target, ""));
  return RestorePlanner(target, key, listing, backup).Plan(fiber, point);
}

absl::StatusOr<RestorePlan> RestorePlan::MakeFrom(Fiber& fiber, Target& target, const Key& key,
                                                  const ArchiveListing& listing,
                                                  const RestorePoint& point) {
  return RestorePlanner(target, key, listing, "").Plan(fiber, point);
}

absl::Status RestorePlan::RefuseSegment(Fiber& fiber, Target& target, const Key& key,
                                        uint64_t sequence, const absl::Status& cause) const {
  if (!IsUnreadable(cause)) return cause;
  // The backup tells a wrong key from a damaged segment.
  auto file = target.Open(fiber, range.link.backup);
  RETURN_IF_ERROR(file.status());
  RETURN_IF_ERROR(ReadBackup(fiber, *std::move(file), range.link.backup, key).status());
  // An earlier segment may be damaged too, and the instant that is named must work.
  std::optional<WallTime> good;
  SegmentCursor cursor(target, key, listing, timeline);
  for (uint64_t earlier = range.link.sequence + 1; earlier < sequence; ++earlier) {
    const absl::StatusOr<Segment> segment = cursor.Read(fiber, earlier);
    if (!segment.ok()) break;
    if (segment->until >= RoundUpToMilliseconds(range.link.from)) good = segment->until;
  }
  return absl::DataLossError(absl::StrCat(
      cause.message(), ". ",
      good ? "The last good instant before it is " + FormatInstant(*good) + ": pass that to --at"
           : "The last good state before it is the backup " + range.link.backup +
                 ": restore that without --at"));
}

bool RestorePlan::Includes(GroupId group, const raft::Entry& entry) const {
  if (partitions.contains(group)) return entry.timestamp_ns <= stamp;
  if (point.before && point.before->group == group) return entry.index < point.before->index;
  return !point.time || entry.timestamp_ns <= point.time->ns;
}

std::vector<std::string> DescribeRanges(const ArchiveListing& listing) {
  // A branch that was abandoned repeats a part of a range, and comes after it.
  std::set<std::string> described;
  std::vector<std::string> lines;
  for (const Timeline& timeline : listing.Timelines()) {
    std::map<uint64_t, RestorableRange> oldest;  // by their last segment
    for (RestorableRange range : timeline.ranges) {
      EndBeforeDamage(listing, timeline, range);
      if (described.insert(range.link.backup).second) oldest.try_emplace(range.last, range);
    }
    for (const RestorableRange& range : oldest | std::views::values | std::views::reverse) {
      const WallTime from = RoundUpToMilliseconds(range.link.from);
      if (from > range.until) continue;
      lines.push_back(absl::StrCat(
          FormatInstant(from), " to ", FormatInstant(range.until), ", history ",
          absl::Hex(range.link.branch.history, absl::kZeroPad16), ", from ", range.link.backup));
    }
  }
  return lines;
}

}  // namespace lockstep::backups
