#include "framework/log/log_segments.h"

#include <algorithm>

#include "framework/base/check.h"
#include "framework/log/archive_keeper.h"

namespace lockstep::replica {

void SegmentSet::Add(uint64_t sequence, MonoTime now) {
  if (!segments_.empty()) CHECK_EQ(sequence, newest() + 1);
  segments_.push_back({sequence, 0, now, {}});
}

void SegmentSet::Note(const wire::GroupRecord& record) {
  CHECK(!segments_.empty());
  GroupSummary& group = groups_[record.group];
  if (record.snapshot) {
    group.base = *record.snapshot;
    group.last_index = record.snapshot->index;
    for (Segment& segment : segments_) segment.marks.erase(record.group);
  }
  if (record.compacted && record.compacted->index > group.base.index) {
    group.base = *record.compacted;
    group.last_index = std::max(group.last_index, group.base.index);
  }
  if (!record.entries.empty()) NoteEntries(record, group);
  if (record.hard_state) {
    CHECK_GE(record.hard_state->term, group.hard_state.term);
    group.hard_state = *record.hard_state;
  }
}

void SegmentSet::NoteEntries(const wire::GroupRecord& record, GroupSummary& group) {
  const raft::Index first = record.entries.front().index;
  if (first <= group.last_index) {
    // Replaced entries keep no segment: a group may never write as many again.
    for (Segment& segment : segments_) {
      const auto mark = segment.marks.find(record.group);
      if (mark == segment.marks.end()) continue;
      mark->second.last_index = std::min(mark->second.last_index, first - 1);
    }
  }
  GroupMark& mark = segments_.back().marks[record.group];
  mark.last_index = record.entries.back().index;
  for (const raft::Entry& entry : record.entries) mark.bytes += entry.bytes();
  group.last_index = record.entries.back().index;
}

void SegmentSet::ForgetOlder() {
  for (size_t i = 0; i + 1 < segments_.size(); ++i) segments_[i].marks.clear();
}

bool SegmentSet::Needs(GroupId group, const GroupMark& mark) const {
  const auto found = groups_.find(group);
  CHECK(found != groups_.end()) << "group " << group;
  return mark.last_index > found->second.base.index;
}

void SegmentSet::KeepFor(GroupId group, std::optional<raft::Index> after) {
  if (after) {
    lacked_after_[group] = *after;
  } else {
    lacked_after_.erase(group);
  }
}

std::optional<Segment> SegmentSet::TakeDroppable(uint64_t followers_bytes_max, MonoTime since) {
  if (segments_.size() < 2 || IsNeeded(segments_.front())) return std::nullopt;
  if (bytes() <= followers_bytes_max && IsOldestWanted(since)) return std::nullopt;
  Segment segment = std::move(segments_.front());
  segments_.pop_front();
  return segment;
}

void SegmentSet::NoteOpened(MonoTime now) {
  for (Segment& segment : segments_) segment.begun = now;
}

uint64_t SegmentSet::bytes() const {
  uint64_t sum = 0;
  for (const Segment& segment : segments_) sum += segment.used_bytes;
  return sum;
}

MonoTime SegmentSet::oldest_needed_begun() const {
  return segments_.empty() ? MonoTime() : FirstNeeded()->begun;
}

uint64_t SegmentSet::bytes_needed() const {
  if (segments_.empty()) return 0;
  uint64_t sum = 0;
  for (auto at = FirstNeeded(); at != segments_.end(); ++at) sum += at->used_bytes;
  return sum;
}

std::vector<SegmentExtent> SegmentSet::Extents() const {
  std::vector<SegmentExtent> extents;
  extents.reserve(segments_.size());
  for (const Segment& segment : segments_) {
    extents.push_back({segment.sequence, segment.used_bytes});
  }
  return extents;
}

uint64_t SegmentSet::BytesNeededBy(GroupId group) const {
  uint64_t sum = 0;
  for (const Segment& segment : segments_) {
    const auto mark = segment.marks.find(group);
    if (mark != segment.marks.end() && Needs(group, mark->second)) sum += mark->second.bytes;
  }
  return sum;
}

bool SegmentSet::IsNeeded(const Segment& segment) const {
  return std::any_of(segment.marks.begin(), segment.marks.end(),
                     [this](const auto& mark) { return Needs(mark.first, mark.second); });
}

bool SegmentSet::IsOldestWanted(MonoTime since) const {
  const Segment& segment = segments_.front();
  return std::ranges::any_of(segment.marks, [&](const auto& mark) {
    const auto is_lacked_by = [&](GroupId keeper) {
      const auto lacked = lacked_after_.find(keeper);
      return lacked != lacked_after_.end() && mark.second.last_index > lacked->second;
    };
    // A quiet log ends a segment for its age, when its last entry may be a moment old. A follower
    // can take a snapshot instead, but the archive would have a gap.
    return (segment.begun >= since && is_lacked_by(mark.first)) ||
           (segments_[1].begun >= since && is_lacked_by(ArchiveKeeperOf(mark.first)));
  });
}

std::deque<Segment>::const_iterator SegmentSet::FirstNeeded() const {
  CHECK(!segments_.empty());
  return std::find_if(segments_.begin(), segments_.end() - 1,
                      [this](const Segment& segment) { return IsNeeded(segment); });
}

std::vector<GroupId> SegmentSet::OldestNeededBy() const {
  std::vector<GroupId> groups;
  if (segments_.empty()) return groups;
  for (const auto& [group, mark] : FirstNeeded()->marks) {
    if (Needs(group, mark)) groups.push_back(group);
  }
  return groups;
}

std::optional<SegmentSet::Place> SegmentSet::Find(GroupId group, raft::Index index) const {
  for (const Segment& segment : segments_) {
    const auto mark = segment.marks.find(group);
    if (mark == segment.marks.end() || mark->second.last_index < index) continue;
    return Place{{segment.sequence, segment.used_bytes}, mark->second.last_index};
  }
  return std::nullopt;
}

uint64_t SegmentSet::BytesFrom(GroupId group, raft::Index index) const {
  uint64_t sum = 0;
  for (const Segment& segment : segments_) {
    const auto mark = segment.marks.find(group);
    if (mark != segment.marks.end() && mark->second.last_index >= index) sum += mark->second.bytes;
  }
  return sum;
}

}  // namespace lockstep::replica
