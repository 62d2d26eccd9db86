#include "framework/replica/write_window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace lockstep::replica {
namespace {

// In simulated time, before a log that takes 10,000 commands a second in order of arrival.
class WriteWindowTest : public ::testing::Test {
 protected:
  struct Tally final {
    int answered = 0;
    int refused = 0;
    Duration slowest{0};
  };

  void AddWriters(uint64_t client, int count, Tally& tally, Duration timeout = Seconds(5)) {
    for (int i = 0; i < count; ++i) {
      scope_.Spawn("writer", [=, this, &tally](Fiber& fiber) {
        fiber.set_client(client);
        for (;;) Write(fiber, tally, timeout);
      });
    }
  }

  void Write(Fiber& fiber, Tally& tally, Duration timeout) {
    const MonoTime began = fiber.now();
    const bool is_large = fiber.client() <= large_clients_;
    bool was_proposed = false;
    const auto result = window_.Run(
        fiber, is_large ? 1'000'000 : 1000, began + timeout, [&]() -> absl::StatusOr<std::string> {
          was_proposed = true;
          log_free_ = std::max(log_free_, fiber.now()) + Microseconds(100);
          fiber.SleepUntil(log_free_ + round_trip_ + Milliseconds(is_large ? 30 : 0));
          return "";
        });
    EXPECT_EQ(result.ok(), was_proposed);
    ++(result.ok() ? tally.answered : tally.refused);
    tally.slowest = std::max(tally.slowest, fiber.now() - began);
    if (!result.ok()) fiber.SleepFor(Milliseconds(100));
  }

  // The tallies cover only the last of these seconds.
  void RunSeconds(int seconds) {
    for (; seconds > 0; --seconds) {
      flood_ = other_ = {};
      const MonoTime end = scheduler_.now() + Seconds(1);
      for (scheduler_.RunReady(); scheduler_.now() < end; scheduler_.RunReady()) {
        scheduler_.AdvanceTo(std::min(end, scheduler_.next_deadline()));
      }
    }
  }

  fiber::Scheduler scheduler_;
  WriteWindow window_{ProposalLimits()};
  Duration round_trip_ = Milliseconds(2);
  uint64_t large_clients_ = 0;  // the first so many write a megabyte
  MonoTime log_free_;
  Tally flood_;
  Tally other_;
  fiber::Scope scope_{scheduler_};
};

TEST_F(WriteWindowTest, AFloodKeepsItsRateAndDelaysOnlyItself) {
  AddWriters(1, 2000, flood_);
  AddWriters(2, 1, other_);
  RunSeconds(10);
  EXPECT_GT(flood_.answered, 9500);
  EXPECT_LT(other_.slowest, Milliseconds(40));
  EXPECT_EQ(flood_.refused + other_.refused, 0);
}

TEST_F(WriteWindowTest, FloodsOfDifferentSizesGetEqualShares) {
  AddWriters(1, 2000, flood_);
  AddWriters(2, 300, other_);
  RunSeconds(2);
  EXPECT_NEAR(flood_.answered, other_.answered, 500);
}

TEST_F(WriteWindowTest, GrowsWhenTheRoundTripDoes) {
  AddWriters(1, 2000, flood_);
  RunSeconds(1);
  round_trip_ = Milliseconds(100);
  RunSeconds(4);
  EXPECT_GT(flood_.answered, 9500);
}

TEST_F(WriteWindowTest, DoesNotCallAStalledLogOverloaded) {
  log_free_ = scheduler_.now() + Seconds(10);
  AddWriters(1, 1000, flood_, Milliseconds(500));
  RunSeconds(1);
  EXPECT_EQ(flood_.refused, 0);
}

TEST_F(WriteWindowTest, RefusesOnlyTheClientWhoseQueueIsTooLong) {
  AddWriters(1, 3000, flood_, Milliseconds(100));
  AddWriters(2, 1, other_, Milliseconds(100));
  RunSeconds(2);
  EXPECT_GT(flood_.refused, 0);
  EXPECT_GT(flood_.answered, 9000);
  EXPECT_EQ(other_.refused, 0);
}

TEST_F(WriteWindowTest, AFloodLeavesAShortQueueItsPlaces) {
  large_clients_ = 2;
  AddWriters(1, 200, flood_);
  AddWriters(2, 3, other_);
  RunSeconds(1);
  EXPECT_GT(flood_.refused, 0);
  EXPECT_GT(other_.answered, 0);
  EXPECT_EQ(other_.refused, 0);
}

TEST_F(WriteWindowTest, LargeWritesOverlapOnALongLink) {
  large_clients_ = 1;
  round_trip_ = Milliseconds(45);
  AddWriters(1, 16, flood_);
  AddWriters(2, 1, other_);
  RunSeconds(3);
  EXPECT_GT(flood_.answered, 35);  // one at a time would be 13
}

}  // namespace
}  // namespace lockstep::replica
