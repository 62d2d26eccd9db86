#include "framework/log/log_segments.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "framework/log/archive_keeper.h"
#include "tests/framework/log/log_test_support.h"

namespace lockstep::replica {
namespace {

class SegmentSetTest : public testing::Test {
 protected:
  static constexpr GroupId kBusy{1};
  static constexpr GroupId kQuiet{2};
  // Of each entry that Write makes.
  static constexpr uint64_t kEntryBytes = 52;

  void Write(GroupId group, uint64_t term, uint64_t first, uint64_t last) {
    wire::GroupRecord record;
    record.group = group;
    record.entries = Entries(1, term, first, last).entries;
    set_.Note(record);
  }
  void Compact(GroupId group, uint64_t index) {
    wire::GroupRecord record;
    record.group = group;
    record.compacted = Meta(index, 1);
    set_.Note(record);
  }
  // The sequence of the segment that goes; 0: none does.
  uint64_t Drop(uint64_t followers_bytes_max = 1'000'000, MonoTime since = {}) {
    const std::optional<Segment> gone = set_.TakeDroppable(followers_bytes_max, since);
    return gone ? gone->sequence : 0;
  }
  // The segment that has the entry; 0: none has.
  uint64_t PlaceOf(GroupId group, uint64_t index) const {
    const std::optional<SegmentSet::Place> place = set_.Find(group, raft::Index(index));
    return place ? place->segment.sequence : 0;
  }

  SegmentSet set_;
};

TEST_F(SegmentSetTest, ASegmentStaysUntilNoneOfItsEntriesIsNeededAndTheNewestForGood) {
  set_.Add(1);
  Write(kBusy, 1, 1, 3);
  set_.Add(2);
  Write(kBusy, 1, 4, 4);
  Compact(kBusy, 2);
  EXPECT_EQ(Drop(/*followers_bytes_max=*/0, /*since=*/{1'000}), 0u) << "bounds are for followers";
  Compact(kBusy, 3);
  EXPECT_EQ(Drop(), 1u);
  Compact(kBusy, 4);
  EXPECT_EQ(Drop(), 0u);
  EXPECT_EQ(set_.newest(), 2u);
}

TEST_F(SegmentSetTest, ASegmentThatNobodyNeedsWaitsForOlderOnes) {
  set_.Add(1);
  Write(kQuiet, 1, 1, 1);
  set_.Add(2);
  Write(kBusy, 1, 1, 5);
  set_.Add(3);
  Compact(kBusy, 5);
  EXPECT_EQ(Drop(), 0u);
  EXPECT_EQ(set_.OldestNeededBy(), std::vector<GroupId>{kQuiet});
  Compact(kQuiet, 1);
  EXPECT_EQ(Drop(), 1u);
  EXPECT_EQ(Drop(), 2u);
  EXPECT_EQ(Drop(), 0u);
}

TEST_F(SegmentSetTest, ReplacedEntriesAreNotFoundAndKeepNoSegment) {
  set_.Add(1);
  Write(kBusy, 1, 1, 5);
  set_.Add(2);
  Write(kBusy, 2, 3, 3);
  EXPECT_EQ(PlaceOf(kBusy, 2), 1u);
  EXPECT_EQ(set_.Find(kBusy, raft::Index(1))->last_index, raft::Index(2));
  EXPECT_EQ(PlaceOf(kBusy, 3), 2u);
  EXPECT_EQ(PlaceOf(kBusy, 4), 0u);
  EXPECT_EQ(set_.groups().at(kBusy).last_index, raft::Index(3));
  Compact(kBusy, 2);
  EXPECT_EQ(Drop(), 1u);
}

TEST_F(SegmentSetTest, ASnapshotStandsForAllThatWasWrittenBefore) {
  set_.Add(1);
  Write(kBusy, 1, 1, 5);
  Write(kQuiet, 1, 1, 1);
  set_.Add(2);
  wire::GroupRecord record;
  record.group = kBusy;
  record.snapshot = Meta(9, 2);
  record.hard_state = raft::HardState{raft::Term(2), NodeId(1), raft::Index(9)};
  set_.Note(record);
  EXPECT_EQ(PlaceOf(kBusy, 5), 0u);
  EXPECT_EQ(PlaceOf(kQuiet, 1), 1u) << "of the other group nothing was said";
  const GroupSummary& known = set_.groups().at(kBusy);
  EXPECT_EQ(known.base, Meta(9, 2));
  EXPECT_EQ(known.last_index, raft::Index(9));
  EXPECT_EQ(known.hard_state, *record.hard_state);
}

TEST_F(SegmentSetTest, TheArchiveKeepsASegmentFromItsEndOn) {
  const MonoTime ended = MonoTime() + Seconds(3600);
  set_.Add(1, MonoTime());
  Write(kBusy, 1, 1, 3);
  set_.Add(2, ended);
  Compact(kBusy, 3);
  set_.KeepFor(ArchiveKeeperOf(kBusy), raft::Index(2));
  EXPECT_EQ(Drop(1'000, ended), 0U);
  EXPECT_EQ(Drop(1'000, ended + Nanoseconds(1)), 1U);
}

TEST_F(SegmentSetTest, WhatOnlyFollowersLackStaysWithinBounds) {
  const MonoTime begun{100};
  set_.Add(1, begun);
  Write(kBusy, 1, 1, 3);
  set_.AddBytes(1'000);
  set_.Add(2, begun + Seconds(1));
  Compact(kBusy, 3);
  set_.KeepFor(kBusy, raft::Index(2));
  EXPECT_EQ(Drop(1'000, begun), 0u);
  const SegmentSet kept = set_;
  EXPECT_EQ(Drop(999, begun), 1u) << "too much is held";
  set_ = kept;
  EXPECT_EQ(Drop(1'000, begun + Nanoseconds(1)), 1u) << "it is too old";
  set_ = kept;
  set_.KeepFor(kBusy, raft::Index(3));
  EXPECT_EQ(Drop(1'000, begun), 1u) << "what they lack is not in it";
  set_ = kept;
  set_.KeepFor(kBusy, std::nullopt);
  EXPECT_EQ(Drop(1'000, begun), 1u) << "they have it all";
}

TEST_F(SegmentSetTest, TellsWhoNeedsHowMuchSinceWhen) {
  set_.Add(1, MonoTime{10});
  Write(kBusy, 1, 1, 2);
  set_.AddBytes(500);
  set_.Add(2, MonoTime{20});
  Write(kBusy, 1, 3, 3);
  Write(kQuiet, 1, 1, 1);
  set_.AddBytes(300);
  set_.Add(3, MonoTime{30});
  set_.AddBytes(40);
  EXPECT_EQ(set_.bytes_needed(), 840u);
  EXPECT_EQ(set_.oldest_needed_begun(), MonoTime{10});
  EXPECT_EQ(set_.BytesNeededBy(kBusy), 3 * kEntryBytes);
  EXPECT_EQ(set_.BytesFrom(kBusy, raft::Index(3)), kEntryBytes);

  Compact(kBusy, 2);
  EXPECT_EQ(set_.bytes(), 840u) << "nothing was dropped";
  EXPECT_EQ(set_.bytes_needed(), 340u);
  EXPECT_EQ(set_.oldest_needed_begun(), MonoTime{20});
  EXPECT_EQ(set_.BytesNeededBy(kBusy), kEntryBytes);
  EXPECT_EQ(set_.OldestNeededBy(), (std::vector<GroupId>{kBusy, kQuiet}));

  Compact(kBusy, 3);
  Compact(kQuiet, 1);
  EXPECT_EQ(set_.bytes_needed(), 40u) << "the newest one is always needed";
  EXPECT_TRUE(set_.OldestNeededBy().empty());
}

TEST_F(SegmentSetTest, WhatIsInTheNewestSegmentAsAWholeIsNotNeededInOlderOnes) {
  set_.Add(1);
  Write(kQuiet, 1, 1, 1);
  set_.Add(2);
  Write(kBusy, 1, 1, 1);
  set_.ForgetOlder();
  EXPECT_EQ(Drop(), 1u);
  EXPECT_EQ(set_.BytesNeededBy(kBusy), kEntryBytes);
}

TEST_F(SegmentSetTest, AnOlderCompactionMakesNoSegmentNeededAgain) {
  set_.Add(1);
  Write(kBusy, 1, 1, 3);
  set_.Add(2);
  Compact(kBusy, 3);
  Compact(kBusy, 2);
  EXPECT_EQ(Drop(), 1u);
}

TEST_F(SegmentSetTest, SegmentsOfOtherGroupsAddNoBytes) {
  for (uint64_t i = 1; i <= 3; ++i) {
    set_.Add(i);
    set_.AddBytes(1000);
    Write(kBusy, 1, i, i);
  }
  Write(kQuiet, 1, 1, 1);
  EXPECT_EQ(set_.BytesFrom(kQuiet, raft::Index(1)), kEntryBytes);
}

}  // namespace
}  // namespace lockstep::replica
