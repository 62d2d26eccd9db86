#include "kv/state/lease/tick_pace.h"

#include <gtest/gtest.h>

namespace lockstep::kv {
namespace {

TEST(TickPace, OneSlowTickAmongFastOnesAllowsForNothing) {
  TickPace pace;
  pace.OnApplied(Milliseconds(5));
  const Duration usual = pace.allowance();
  pace.OnApplied(Seconds(2));
  EXPECT_EQ(pace.allowance(), usual);
  pace.OnApplied(Seconds(1));
  EXPECT_EQ(pace.allowance(), Seconds(2));
}

TEST(TickPace, GetsMorePatientWithEachFailure) {
  TickPace pace;
  const Duration first = pace.patience();
  pace.OnFailed();
  EXPECT_EQ(pace.patience(), 2 * first);
  for (int i = 0; i < 20; ++i) pace.OnFailed();
  EXPECT_EQ(pace.patience(), Seconds(5));
  pace.OnApplied(Milliseconds(5));
  EXPECT_EQ(pace.patience(), first);
}

}  // namespace
}  // namespace lockstep::kv
