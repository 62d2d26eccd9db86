#include <gtest/gtest.h>

#include <initializer_list>
#include <vector>

#include "framework/replica/majority_clock.h"
#include "framework/replica/time_jumps.h"

namespace lockstep::replica {
namespace {

WallTime AtHour(int64_t hour) { return WallTime() + Seconds(3600 * (400'000 + hour)); }

TimeJumps JumpsThrough(std::initializer_list<int64_t> hours) {
  TimeJumps jumps;
  for (const int64_t hour : hours) jumps.Advance(AtHour(hour));
  return jumps;
}

// The first clock is the reader's. The last entry is of hour 0.
std::optional<WallTime> MajorityOf(MajorityClock& clock, size_t voters,
                                   std::initializer_list<int64_t> hours,
                                   int64_t elapsed_hours = 0) {
  std::vector<WallTime> known;
  for (const int64_t hour : hours) known.push_back(AtHour(hour));
  return clock.Read({absl::MakeSpan(known), voters, known[0], AtHour(0),
                     MonoTime() + Seconds(3600 * elapsed_hours)});
}

TEST(MajorityClock, OutvotesAMinority) {
  MajorityClock clock;
  EXPECT_EQ(MajorityOf(clock, 3, {9000, 1, 1}), AtHour(1));
  EXPECT_EQ(MajorityOf(clock, 3, {-9000, 2, 2}), AtHour(2));
  EXPECT_EQ(MajorityOf(clock, 5, {9000, 9000, 3}), AtHour(3));
  EXPECT_EQ(MajorityOf(clock, 3, {9000, 9000}), AtHour(9000));
  EXPECT_EQ(MajorityOf(clock, 3, {1}), std::nullopt);
}

TEST(MajorityClock, KeepsRunningBetweenTwoClocksThatDisagree) {
  MajorityClock clock;
  EXPECT_EQ(MajorityOf(clock, 2, {9000, 0}), AtHour(0));
  EXPECT_EQ(MajorityOf(clock, 2, {-9000, 5}, 5), AtHour(5));
}

TEST(TimeJumps, AJumpSettlesAfterItsWidthOrADay) {
  EXPECT_EQ(JumpsThrough({0}).settled(), AtHour(0));
  EXPECT_EQ(JumpsThrough({0, 3, 5}).settled(), AtHour(2));
  EXPECT_EQ(JumpsThrough({0, 3, 6}).settled(), AtHour(6));
  EXPECT_EQ(JumpsThrough({0, 9000, 9023}).settled(), AtHour(23));
  EXPECT_EQ(JumpsThrough({0, 9000, 9024}).settled(), AtHour(9024));
}

TEST(TimeJumps, TheLastTwoJumpsAreProvisional) {
  EXPECT_EQ(JumpsThrough({0, 100, 200}).settled(), AtHour(0));
  EXPECT_EQ(JumpsThrough({0, 100, 200, 300}).settled(), AtHour(100));
}

TEST(TimeJumps, OnlyAProvisionalJumpIsUndone) {
  EXPECT_TRUE(JumpsThrough({0, 9000, 9002}).IsUndoneBy(AtHour(2)));
  EXPECT_FALSE(JumpsThrough({0, 9000, 9002}).IsUndoneBy(AtHour(1)));
  EXPECT_FALSE(JumpsThrough({0, 9000, 9024}).IsUndoneBy(AtHour(24)));
  EXPECT_FALSE(JumpsThrough({0}).IsUndoneBy(AtHour(-1)));
  EXPECT_EQ(JumpsThrough({0, 9000, 9002, 2}).settled(), AtHour(2));
  EXPECT_EQ(JumpsThrough({0, 9000, 5000}).settled(), AtHour(0));
}

}  // namespace
}  // namespace lockstep::replica
