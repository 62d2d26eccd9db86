#include "framework/diagnostics/slow_service.h"

#include <gtest/gtest.h>

#include <string>

#include "framework/telemetry/options.h"

namespace lockstep::diagnostics {
namespace {

class SlowService : public testing::Test {
 protected:
  // Slow requests take 600 ms.
  void AddSlices(int slices, int slow, int fast, const std::string& stage = "fsync") {
    for (int slice = 0; slice < slices; ++slice) {
      now_ = now_ + telemetry::kLoadSlice;
      telemetry::LoadMeter meter;
      for (int i = 0; i < slow + fast; ++i) {
        meter.Add({.method = "Put", .client = "a", .took = Milliseconds(i < slow ? 600 : 1)});
        if (i >= slow) continue;
        meter.AddSlow(
            {.end = now_ - Seconds(1), .micros = 600'000, .method = "Put", .stage = stage});
      }
      log_.Add(meter.Take());
      log_.BeginSlice(now_);
    }
  }
  std::string Problem(Duration slow_request = telemetry::kSlowRequest) const {
    return FindSlowService(log_, slow_request).value_or(Condition()).problem;
  }

  MonoTime now_;
  telemetry::LoadLog log_{now_};
};

TEST_F(SlowService, NamesTheStageOfTheLastThirtySeconds) {
  AddSlices(10, 4, 36, "quorum");
  AddSlices(3, 4, 36);
  EXPECT_EQ(Problem(),
            "for 30 s, 10 % of its clients' requests have taken over 524 ms: above all Put, in the "
            "stage fsync (this member's disk)");
}

TEST_F(SlowService, IgnoresAShortStall) {
  AddSlices(1, 0, 100);
  AddSlices(2, 100, 0);
  EXPECT_EQ(Problem(), "");
}

TEST_F(SlowService, IgnoresASmallShareAndAFewCommands) {
  AddSlices(3, 4, 37);
  EXPECT_EQ(Problem(), "");
  AddSlices(3, 3, 0);
  EXPECT_EQ(Problem(), "");
}

TEST_F(SlowService, EndsWithTheFirstGoodOrIdleSlice) {
  for (const int fast : {0, 100}) {
    AddSlices(3, 10, 0);
    EXPECT_NE(Problem(), "");
    AddSlices(1, 0, fast);
    EXPECT_EQ(Problem(), "");
  }
}

TEST_F(SlowService, FollowsTheOperatorsThreshold) {
  AddSlices(3, 10, 0);
  EXPECT_EQ(Problem(Seconds(1)), "");
  EXPECT_EQ(Problem(Seconds(100'000)), "");
}

}  // namespace
}  // namespace lockstep::diagnostics
