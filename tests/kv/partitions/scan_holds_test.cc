#include "kv/partitions/scan_holds.h"

#include <gtest/gtest.h>

namespace lockstep::ranges {
namespace {

constexpr Stamp kHistoryNs = kDefaultHistory.count();

TEST(ScanHolds, EachOfTwoEqualScansHoldsUntilItsLastPage) {
  ScanHolds holds;
  for (int i = 0; i < 2; ++i) holds.NotePage(7, {"a", ""}, Span{"b", ""}, kHistoryNs);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(holds.Oldest(kHistoryNs, kDefaultHistory), 7);
    holds.NotePage(7, {"b", ""}, std::nullopt, kHistoryNs);
  }
  EXPECT_EQ(holds.Oldest(kHistoryNs, kDefaultHistory), std::nullopt);
}

TEST(ScanHolds, RecentAbandonedAndEndlessScansHoldNothing) {
  const auto holds_at = [](Stamp page, Stamp now) {
    ScanHolds holds;
    holds.NotePage(7, {"a", ""}, Span{"b", ""}, page);
    return holds.Oldest(now, kDefaultHistory).has_value();
  };
  EXPECT_FALSE(holds_at(8, 8));
  EXPECT_TRUE(holds_at(kHistoryNs, 2 * kHistoryNs));
  EXPECT_FALSE(holds_at(kHistoryNs, 2 * kHistoryNs + 1));
  const Stamp last = 7 + kHistoryNs + kHoldMax.count();
  EXPECT_TRUE(holds_at(last, last));
  EXPECT_FALSE(holds_at(last, last + 1));
}

}  // namespace
}  // namespace lockstep::ranges
