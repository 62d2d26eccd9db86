#include "workloads/kv/lost_time.h"

#include <gtest/gtest.h>

namespace lockstep::kv {
namespace {

TEST(LostTime, IsWhenNothingWasWrittenAndALittlePerTerm) {
  LostTime lost;
  const int64_t ms = 1'000'000;
  for (int64_t at = 0; at <= 2000; at += 100) lost.OnWritten(at * ms, (at + 10) * ms, 1);
  EXPECT_EQ(lost.Between(500 * ms, 2000 * ms), 0);
  lost.OnWritten(2100 * ms, 5000 * ms, 1);  // says nothing about the time before it
  lost.OnWritten(5000 * ms, 5010 * ms, 1);
  EXPECT_EQ(lost.Between(500 * ms, 5100 * ms), 3000 * ms);
  lost.OnWritten(5020 * ms, 5030 * ms, 2);
  EXPECT_GT(lost.Between(5015 * ms, 5100 * ms), 1000 * ms);
}

}  // namespace
}  // namespace lockstep::kv
