#include "framework/backups/period_units.h"

#include <gtest/gtest.h>

#include "framework/backups/schedule.h"

namespace lockstep::backups {
namespace {

TEST(PeriodUnits, DaysAndWeeksBecomeHours) {
  EXPECT_EQ(WithPeriodsInHours("every=1w:offset=2d3h30m:keep=1:target=1d"),
            "every=168h:offset=51h30m:keep=1:target=1d");
  EXPECT_EQ(WithPeriodsInHours("every=1w1.5d:offset=90m"), "every=204h:offset=90m");
  EXPECT_TRUE(ParseSchedule("a", WithPeriodsInHours("every=366d:offset=0d")).ok());
}

TEST(PeriodUnits, MalformedPeriodsAreRefused) {
  for (const std::string bad : {"d", "1d1w", "1d1d", "-1d", "1d-1h", "1day", "367d", "1dinf", "0w",
                                "99999999999999999999w", "3h1d"}) {
    EXPECT_FALSE(ParseSchedule("a", WithPeriodsInHours("every=" + bad)).ok()) << bad;
  }
  // A member must not store what an older one cannot read.
  EXPECT_FALSE(ParseSchedule("a", "every=1d").ok());
}

}  // namespace
}  // namespace lockstep::backups
