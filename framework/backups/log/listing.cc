#include "framework/backups/log/listing.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <tuple>
#include <utility>

#include "absl/strings/strip.h"
#include "framework/backups/archive.h"
#include "framework/base/status_macros.h"

namespace lockstep::backups {
namespace {

// When the timeline began a branch that the other lacks; 0 if it has none.
WallTime TimeOfParting(const Timeline& timeline, const Timeline& other) {
  for (const Timeline::Stretch& stretch : timeline.stretches) {
    if (!other.Has(stretch.branch.id, stretch.branch.first)) return stretch.branch.begun;
  }
  return {};
}

}  // namespace

const Branch* Timeline::BranchAt(uint64_t sequence) const {
  const auto found = std::ranges::lower_bound(stretches, sequence, {}, &Stretch::last);
  return found == stretches.end() || sequence < found->branch.first ? nullptr : &found->branch;
}

bool Timeline::Has(const BranchId& branch, uint64_t sequence) const {
  const Branch* const own = BranchAt(sequence);
  return own != nullptr && own->id == branch;
}

const RestorableRange* Timeline::RangeToEnd() const {
  const auto found = std::ranges::find(ranges, last(), &RestorableRange::last);
  return found == ranges.end() ? nullptr : &*found;
}

const RestorableRange* Timeline::IntactRangeToEnd() const {
  const auto found = std::ranges::find_if(ranges, [this](const RestorableRange& range) {
    return range.last == last() && range.link.sequence >= damaged_until;
  });
  return found == ranges.end() ? nullptr : &*found;
}

bool Timeline::Succeeds(const Timeline& other) const {
  const Branch& root = stretches.front().branch;
  return root.IsLaterThan(other.newest()) && root.first > other.last();
}

std::optional<WallTime> Timeline::RivalsSince(const Timeline& other) const {
  const BranchId& own = newest().id;
  const BranchId& theirs = other.newest().id;
  if (own == theirs || own.history != theirs.history || own.schedule != theirs.schedule)
    return std::nullopt;
  if (Succeeds(other) || other.Succeeds(*this)) return std::nullopt;
  const WallTime parted = std::max(TimeOfParting(*this, other), TimeOfParting(other, *this));
  // A generation that is begun in the middle of another takes its place, however short it is.
  for (const auto& [later, earlier] : {std::pair(this, &other), std::pair(&other, this)}) {
    if (!later->newest().IsLaterThan(earlier->newest())) continue;
    const WallTime begun = std::ranges::find_if(later->stretches, [&](const Stretch& stretch) {
                             return stretch.branch.IsLaterThan(earlier->newest());
                           })->branch.begun;
    if (earlier->stretches.front().branch.begun <= begun &&
        earlier->until - begun > kLeaderClockTolerance)
      return std::min(begun, parted);
  }
  if (std::min(until, other.until) - parted <= kLeaderClockTolerance) return std::nullopt;
  return parted;
}

absl::StatusOr<ArchiveListing> ArchiveListing::Read(Fiber& fiber, Target& target,
                                                    const std::string& schedule) {
  ASSIGN_OR_RETURN(std::vector<std::string> names,
                   target.List(fiber, schedule.empty() ? "" : ArchivePrefix(schedule)));
  // A link is written after its backup. So in this order, a new link cannot seem to have lost it.
  if (!schedule.empty()) {
    ASSIGN_OR_RETURN(const std::vector<std::string> backups, target.List(fiber, schedule + "_"));
    names.append_range(backups);
  }
  return ArchiveListing(names);
}

ArchiveListing::ArchiveListing(const std::vector<std::string>& names) {
  std::set<std::string> backups;
  std::set<std::string> marked;
  for (const std::string& name : names) {
    if (std::optional<SegmentFileName> file = SegmentFileName::Parse(name)) {
      std::vector<SegmentFileName>& known = branches_[file->branch.id].names;
      if (!known.empty() && known.front().branch != file->branch) continue;
      known.push_back(*std::move(file));
      ++file_count_;
    } else if (std::optional<BackupLink> link = BackupLink::Parse(name)) {
      links_.push_back(*std::move(link));
    } else if (const auto damaged =
                   SegmentFileName::Parse(std::string(absl::StripSuffix(name, kDamagedSuffix)))) {
      damaged_.push_back(*damaged);
    } else if (name.ends_with(kVerifiedSuffix)) {
      marked.emplace(absl::StripSuffix(name, kVerifiedSuffix));
    } else if (BackupName::Parse(name)) {
      backups.insert(name);
    }
  }
  std::ranges::set_intersection(backups, marked,
                                std::inserter(verified_backups_, verified_backups_.end()));
  std::ranges::stable_sort(
      links_, {}, [](const BackupLink& link) { return std::pair(link.sequence, link.from); });
  for (Files& files : branches_ | std::views::values) {
    std::ranges::stable_sort(files.names, {}, [](const SegmentFileName& file) {
      return std::tuple(file.first, ~file.last, file.nonce);
    });
    for (const SegmentFileName& file : files.names) {
      files.longest = std::max(files.longest, file.count());
      if (files.runs.empty() || file.first > files.runs.back().last + 1) {
        files.runs.push_back({file.first, file.last, file.until});
      } else if (file.last > files.runs.back().last) {
        files.runs.back() = {files.runs.back().first, file.last, file.until};
      }
    }
  }
}

std::vector<BranchId> ArchiveListing::branches() const {
  return branches_ | std::views::keys | std::ranges::to<std::vector>();
}

const std::vector<SegmentFileName>& ArchiveListing::FilesOf(const BranchId& branch) const {
  return branches_.at(branch).names;
}

std::vector<const SegmentFileName*> ArchiveListing::FilesWith(const BranchId& branch,
                                                              uint64_t sequence) const {
  std::vector<const SegmentFileName*> found;
  const auto files = branches_.find(branch);
  if (files == branches_.end()) return found;
  const std::vector<SegmentFileName>& names = files->second.names;
  const uint64_t earliest = sequence - std::min(sequence, files->second.longest);
  for (auto file = std::ranges::upper_bound(names, earliest, {}, &SegmentFileName::first);
       file != names.end() && file->first <= sequence; ++file) {
    if (file->Has(sequence)) found.push_back(&*file);
  }
  std::ranges::stable_sort(found, std::greater(), &SegmentFileName::count);
  return found;
}

std::vector<ArchiveListing::Run> ArchiveListing::RunsOf(const Timeline& timeline) const {
  std::vector<Run> runs;
  for (const Timeline::Stretch& stretch : timeline.stretches) {
    for (Run run : branches_.at(stretch.branch.id).runs) {
      if (run.first > stretch.last) break;
      if (run.last > stretch.last)
        run = {run.first, stretch.last, FilesWith(stretch.branch.id, stretch.last).back()->until};
      if (!runs.empty() && runs.back().last + 1 == run.first) {
        run.first = runs.back().first;
        runs.pop_back();
      }
      runs.push_back(run);
    }
  }
  return runs;
}

std::optional<Timeline> ArchiveListing::TimelineTo(const BranchId& branch,
                                                   uint64_t sequence) const {
  const std::vector<const SegmentFileName*> ends = FilesWith(branch, sequence);
  if (ends.empty()) return std::nullopt;
  Timeline timeline{{{ends.back()->branch, sequence}}, ends.back()->until};
  for (;;) {
    const Branch child = timeline.stretches.back().branch;
    const auto parent = branches_.find({branch.schedule, branch.history, child.parent});
    if (parent == branches_.end() || parent->second.names.front().branch.first >= child.first)
      break;
    timeline.stretches.push_back({parent->second.names.front().branch, child.first - 1});
  }
  std::ranges::reverse(timeline.stretches);
  for (const SegmentFileName& file : damaged_) {
    if (timeline.Has(file.branch.id, file.first))
      timeline.damaged_until = std::max(timeline.damaged_until, file.last);
  }
  const std::vector<Run> runs = RunsOf(timeline);
  for (const BackupLink& link : links_) {
    if (!timeline.Has(link.branch, link.sequence) || !verified_backups_.contains(link.backup))
      continue;
    timeline.links.push_back(link);
    const auto run = std::ranges::upper_bound(runs, link.sequence + 1, {}, &Run::first);
    if (run != runs.begin() && std::prev(run)->last >= link.sequence)
      timeline.ranges.push_back({link, std::prev(run)->last, std::prev(run)->until});
  }
  return timeline;
}

std::vector<Timeline> ArchiveListing::Timelines() const {
  std::set<std::pair<BranchId, uint64_t>> continued;
  for (const auto& [id, files] : branches_) {
    const Branch& branch = files.names.front().branch;
    continued.emplace(BranchId{id.schedule, id.history, branch.parent}, branch.first - 1);
  }
  std::vector<Timeline> timelines;
  for (const auto& [id, files] : branches_) {
    const uint64_t last = files.runs.back().last;
    if (!continued.contains({id, last})) timelines.push_back(*TimelineTo(id, last));
  }
  std::ranges::stable_sort(timelines, std::greater(), [](const Timeline& one) {
    return std::tuple(one.until, one.newest().term, one.last(), one.newest().begun);
  });
  return timelines;
}

}  // namespace lockstep::backups
