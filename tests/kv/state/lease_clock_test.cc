#include "kv/state/lease/lease_clock.h"

#include <gtest/gtest.h>

#include "kv/state/lease/leases.h"

namespace lockstep::kv {
namespace {

MonoTime At(int64_t ms) { return MonoTime{} + Milliseconds(ms); }

TEST(LeaseClock, GoesOnFromWhereItWasSet) {
  LeaseClock clock;
  clock.Set(500, At(10'000));
  EXPECT_EQ(clock.Read(At(10'000)), 500);
  EXPECT_EQ(clock.Read(At(10'250)), 750);
  EXPECT_EQ(clock.When(750), At(10'250));
}

TEST(LeaseClock, TicksThatComeInTimeCostNothing) {
  LeaseClock clock;
  clock.Set(0, At(0));
  for (int64_t ms = 200; ms <= 200'000; ms += 200) clock.OnTick(ms, ms + 20, At(ms + 7));
  EXPECT_EQ(clock.Read(At(200'007)), 200'007);
}

TEST(LeaseClock, LosesWhatATickTookTooLong) {
  LeaseClock clock;
  clock.Set(0, At(0));
  clock.OnTick(200, 220, At(1200));
  EXPECT_EQ(clock.Read(At(1200)), 220);
}

TEST(LeaseClock, CatchesUpWithTheLeaderAfterARestart) {
  LeaseClock clock;
  clock.Set(0, At(60'000));
  clock.OnTick(65'000, 65'020, At(65'003));
  EXPECT_EQ(clock.Read(At(65'003)), 65'000);
  clock.OnTick(65'200, 65'220, At(65'202));
  EXPECT_EQ(clock.Read(At(65'202)), 65'200) << "a tick that came faster tells the time better";
}

TEST(LeaseClock, KnowsNoTimeThatIsTooFarAway) {
  LeaseClock clock;
  clock.Set(0, At(0));
  EXPECT_GT(clock.When(kLeaseTtlMax * 1000), At(1'000'000'000'000));
  EXPECT_LT(clock.When(kLeaseTtlMax * 1000), kNoDeadline);
}

}  // namespace
}  // namespace lockstep::kv
