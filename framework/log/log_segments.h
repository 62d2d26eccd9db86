// SegmentSet: which segments the log keeps, and for whom.
#ifndef LOCKSTEP_FRAMEWORK_LOG_LOG_SEGMENTS_H_
#define LOCKSTEP_FRAMEWORK_LOG_LOG_SEGMENTS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/log/log.h"
#include "framework/wire/log_record.h"

namespace lockstep::replica {

// What of one group is in one segment.
struct GroupMark final {
  raft::Index last_index;  // of the entries that nothing later replaced; 0: none
  uint64_t bytes = 0;
};

struct Segment final {
  uint64_t sequence = 0;
  uint64_t used_bytes = 0;
  MonoTime begun;  // if by an earlier process: when this one opened the log
  std::map<GroupId, GroupMark> marks;
};

// What the log knows of a group, apart from entries; the head of every segment repeats it.
struct GroupSummary final {
  raft::HardState hard_state;
  raft::SnapshotMeta base;  // the log starts after it
  raft::Index last_index;
};

// Invariants:
//   1. Sequences rise by one from the oldest segment to the newest.
//   2. Everything in it is durable.
// A value of the log's; does not suspend.
class SegmentSet final {
 public:
  void Add(uint64_t sequence, MonoTime now = {});
  void AddBytes(uint64_t bytes) { segments_.back().used_bytes += bytes; }
  // The record is durable, in the newest segment.
  void Note(const wire::GroupRecord& record);

  // Nobody needs anything of the older segments any more.
  void ForgetOlder();

  // Followers lack what comes after the index; nothing: they have it all.
  void KeepFor(GroupId group, std::optional<raft::Index> after);

  // Takes the oldest segment out if it is not the newest, nobody here needs it, and no follower
  // either, or the segments hold more than `followers_bytes_max`, or it was begun before `since`.
  // For the log archive, it must have ended before `since`.
  std::optional<Segment> TakeDroppable(uint64_t followers_bytes_max, MonoTime since);
  // The disk does not say when recovered segments were begun, so their age counts from `now`.
  void NoteOpened(MonoTime now);

  const std::map<GroupId, GroupSummary>& groups() const { return groups_; }
  uint64_t newest() const { return segments_.empty() ? 0 : segments_.back().sequence; }
  MonoTime newest_begun() const { return segments_.empty() ? MonoTime() : segments_.back().begun; }
  uint64_t size() const { return segments_.size(); }
  uint64_t bytes() const;
  // The same of those that are needed here.
  MonoTime oldest_needed_begun() const;
  uint64_t bytes_needed() const;
  std::vector<SegmentExtent> Extents() const;
  uint64_t BytesNeededBy(GroupId group) const;
  // All groups that need the oldest segment that anybody here needs.
  std::vector<GroupId> OldestNeededBy() const;

  // Where the group's entry is, and the last one that nothing replaced in the same segment.
  struct Place final {
    SegmentExtent segment;
    raft::Index last_index;
  };
  std::optional<Place> Find(GroupId group, raft::Index index) const;
  // Of the group's entries in the segment with that one and in later ones.
  uint64_t BytesFrom(GroupId group, raft::Index index) const;

 private:
  bool IsNeeded(const Segment& segment) const;
  // REQUIRES: there are two segments.
  bool IsOldestWanted(MonoTime since) const;
  // The oldest one that is needed; the newest if none is. REQUIRES: there are segments.
  std::deque<Segment>::const_iterator FirstNeeded() const;
  bool Needs(GroupId group, const GroupMark& mark) const;
  void NoteEntries(const wire::GroupRecord& record, GroupSummary& group);

  std::deque<Segment> segments_;
  std::map<GroupId, GroupSummary> groups_;
  std::map<GroupId, raft::Index> lacked_after_;  // by followers
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_LOG_SEGMENTS_H_
