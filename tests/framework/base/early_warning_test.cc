#include "framework/base/early_warning.h"

#include <gtest/gtest.h>

#include <functional>

namespace lockstep::base {
namespace {

constexpr uint64_t kMegabyte = 1'000'000;

MonoTime AtMinute(uint64_t minute) {
  return MonoTime() + Seconds(60 * static_cast<int64_t>(minute));
}

struct Watched final {
  Forecast last;
  uint64_t last_warning = 0;  // its minute
};

Watched Watch(uint64_t minutes, uint64_t limit, const std::function<uint64_t(uint64_t)>& use) {
  Trend trend;
  Watched watched;
  for (uint64_t minute = 0; minute <= minutes; minute += 2) {
    watched.last = trend.Note(AtMinute(minute), use(minute), limit);
    if (watched.last.is_soon) watched.last_warning = minute;
  }
  return watched;
}

uint64_t Steadily(uint64_t minute) { return minute * kMegabyte; }

TEST(IsNearLimit, BeginsAboveNinetyPercent) {
  EXPECT_FALSE(IsNearLimit(90, 100));
  EXPECT_TRUE(IsNearLimit(91, 100));
  EXPECT_FALSE(IsNearLimit(91, 0));
}

TEST(Trend, LooksFurtherAheadTheLongerTheGrowthLasts) {
  const uint64_t limit = Steadily(1560);
  EXPECT_EQ(Watch(6, limit, Steadily).last.clause, "");
  const Watched early = Watch(120, limit, Steadily);
  EXPECT_EQ(early.last_warning, 0u);
  EXPECT_EQ(early.last.clause, "; at the rate of the last 60 minutes it is full in about 24 hours");
  const Forecast late = Watch(360, limit, Steadily).last;
  EXPECT_TRUE(late.is_soon);
  EXPECT_EQ(late.clause, "; at the rate of the last 6 hours it is full in about 20 hours");
}

TEST(Trend, WarnsOfFastGrowthWithinTenMinutes) {
  const Forecast forecast = Watch(10, Steadily(40), Steadily).last;
  EXPECT_TRUE(forecast.is_soon);
  EXPECT_EQ(forecast.clause, "; at the rate of the last 10 minutes it is full in about 30 minutes");
}

TEST(Trend, SeesGrowthBeneathTemporaryFiles) {
  const auto use = [](uint64_t minute) { return Steadily(minute + (minute % 14 == 0 ? 50 : 0)); };
  EXPECT_TRUE(Watch(400, Steadily(1000), use).last.is_soon);
}

TEST(Trend, OneStepIsNoGrowth) {
  const auto use = [](uint64_t minute) { return Steadily(minute < 400 ? 1 : 80) + minute; };
  EXPECT_EQ(Watch(800, Steadily(100), use).last_warning, 0u);
}

TEST(Trend, AnHourlyCompactionWarnsOnlyUntilItFirstRuns) {
  const auto use = [](uint64_t minute) { return Steadily(minute % 60); };
  EXPECT_LT(Watch(3000, Steadily(70), use).last_warning, 60u);
}

TEST(Trend, MakingRoomEndsTheWarningAtOnce) {
  const auto use = [](uint64_t minute) { return Steadily(minute < 400 ? minute : 100); };
  EXPECT_EQ(Watch(420, Steadily(500), use).last_warning, 398u);
}

TEST(Trend, NoLimitAndAHugeOneGiveNoForecast) {
  EXPECT_EQ(Watch(400, 0, Steadily).last.clause, "");
  EXPECT_EQ(Watch(400, UINT64_MAX, Steadily).last.clause, "");
}

TEST(ProcedureTimer, IsOverdueAfterAnUnbrokenHour) {
  ProcedureTimer timer;
  EXPECT_FALSE(timer.IsOverdue(AtMinute(10), true));
  EXPECT_FALSE(timer.IsOverdue(AtMinute(69), true));
  EXPECT_TRUE(timer.IsOverdue(AtMinute(70), true));
  EXPECT_FALSE(timer.IsOverdue(AtMinute(71), false));
  EXPECT_FALSE(timer.IsOverdue(AtMinute(72), true));
}

}  // namespace
}  // namespace lockstep::base
