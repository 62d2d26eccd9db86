#include "workloads/kv/retention_monitor.h"

#include <gtest/gtest.h>

namespace lockstep::kv {
namespace {

TEST(RetentionMonitor, KnowsHowYoungAStateWasAtMost) {
  RetentionMonitor monitor(Nanoseconds(1'000'000'000));
  monitor.OnWritten(5'000'000'000, 7);
  monitor.OnWritten(5'500'000'000, 8);
  // Revision 7 is old since revision 8 was written.
  EXPECT_TRUE(monitor.Check(6'400'000'000, 0, 7, "read"));
  EXPECT_FALSE(monitor.Check(6'500'000'000, 0, 7, "read"));
  EXPECT_TRUE(monitor.Check(5'900'000'000, 0, 6, "read"));
  EXPECT_FALSE(monitor.Check(6'000'000'000, 0, 6, "read"));
  EXPECT_FALSE(monitor.Check(5'900'000'000, 0, 5, "read")) << "nobody knows when 6 was written";
  EXPECT_FALSE(monitor.Check(6'400'000'000, 50'000, 7, "read")) << "by a clock that is 5 % fast";
  monitor.OnAsked(7);
  EXPECT_TRUE(monitor.Check(6'400'000'000, 0, 7, "read"));
  monitor.OnAsked(8);
  EXPECT_FALSE(monitor.Check(6'400'000'000, 0, 7, "read"));
}

}  // namespace
}  // namespace lockstep::kv
