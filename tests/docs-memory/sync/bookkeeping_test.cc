// The order of bookkeeping revisions, and the universe of devices that do bookkeeping.
#include "docs-memory/store/bookkeeping.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/docs-memory/seeds.h"

namespace lockstep::docs {
namespace {

TEST(Bookkeeping, SortsBetweenItsBaseAndTheNextWrite) {
  const Revision base{9, 1, 0x1234'5678'9abc'def0};
  Revision last = base;
  for (const int64_t elapsed_ms : {INT64_MIN, int64_t{0}, int64_t{1000}, INT64_MAX, INT64_MAX}) {
    const Revision next = BookkeepingRevision(last, elapsed_ms, 7);
    EXPECT_TRUE(last < next && next < (Revision{9, 2, 0}) && IsSameWrite(base, next));
    last = next;
  }
  EXPECT_TRUE(BookkeepingRevision(base, 1000, 15) < BookkeepingRevision(base, 2000, 0));
  EXPECT_TRUE(BookkeepingRevision({9, 1, UINT64_MAX - 1}, 0, 0).none());
  EXPECT_EQ(StoreOf(UnsharedBookkeepingRevision(base, 7).node), StoreOf(base.node));
  EXPECT_TRUE(UnsharedBookkeepingRevision({9, 1, 0xffffff}, 0).none());
  for (int bit = 0; bit < 64; ++bit)
    EXPECT_FALSE(IsSameWrite(base, {9, 1, base.node ^ uint64_t{1} << bit}));
}

TEST(DevicesUniverse, KeepsEveryWrite) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Reached reached = ExpectSeedsPass(DevicesRun(), seed);
    EXPECT_GT(reached["docs.written"], 10U);
    EXPECT_GT(reached["edge.bookkeeping_kept"], 0U);
  }
}

TEST(DevicesUniverse, FollowsAFilteredTokenThatChanges) {
  for (uint64_t seed = 6; seed <= 40; seed += 2) {
    if (ExpectSeedsPass(DevicesRun(), seed)["edge.scope_narrowed"] > 0) return;
  }
  FAIL() << "no scope was widened and narrowed again";
}

TEST(DevicesUniverse, ReplaysItsTape) { ExpectReplays(DevicesRun(), 4); }

TEST(DevicesUniverse, NoticesOrdinaryWritesAndUnfilteredTokens) {
  const auto violation = testing::ContainsRegex("the authors wrote|a conflict");
  EXPECT_THAT(FirstVerdict(DevicesRun({.marks_bookkeeping = false}), mutant::Id::kNone, 1),
              violation);
  EXPECT_THAT(FirstVerdict(DevicesRun({.filters_token = false}), mutant::Id::kNone, 1), violation);
}

}  // namespace
}  // namespace lockstep::docs
