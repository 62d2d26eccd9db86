#include "kv/state/mvcc/revision_times.h"

#include <gtest/gtest.h>

#include <vector>

#include "kv/proto/revisions.pb.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

class RevisionTimes : public testing::Test {
 protected:
  // 0: before the revisions had times.
  void PutAt(int64_t time_ms) {
    kv.machine.time = WallTime{Duration(Milliseconds(time_ms)).count()};
    kv.Put("k", "v");
  }

  TimesResponse Ask(int64_t before_ms, int revisions = 0) {
    TimesRequest request;
    request.set_before_ms(before_ms);
    for (int revision = 1; revision <= revisions; ++revision) request.add_revisions(revision);
    return kv.Call<TimesResponse>(CommandKind::kTimes, request, /*is_query=*/true).response;
  }
  int64_t Before(int64_t time_ms) { return Ask(time_ms).revision_before(); }

  TestKv kv;
};

TEST_F(RevisionTimes, ATimeLeadsToTheLastRevisionBeforeIt) {
  EXPECT_EQ(Before(5), 1);
  for (const int64_t time_ms : {10, 20, 20, 20, 30}) PutAt(time_ms);
  EXPECT_EQ(Before(10), 1);
  EXPECT_EQ(Before(11), 2);
  EXPECT_EQ(Before(20), 2);
  EXPECT_EQ(Before(21), 5);
  EXPECT_EQ(Before(31), 6);
  kv.Compact(3);
  EXPECT_EQ(Before(20), 0);
  EXPECT_EQ(Before(21), 5);
}

TEST_F(RevisionTimes, NoTimeLeadsToRevisionsWithoutOne) {
  PutAt(0);
  EXPECT_EQ(Before(99), 0);
  PutAt(10);
  const TimesResponse times = Ask(10, 4);
  EXPECT_EQ(times.revision_before(), 0);
  EXPECT_EQ(times.earliest_revision(), 3);
  EXPECT_EQ(std::vector(times.times_ms().begin(), times.times_ms().end()),
            (std::vector<int64_t>{0, 0, 10, 0}));
  EXPECT_EQ(Before(11), 3);
}

TEST_F(RevisionTimes, AClockThatWasSetBackMisleadsNoSearch) {
  for (const int64_t time_ms : {10, 500, 501, 502, 503, 504}) PutAt(time_ms);
  kv.machine.Load();
  for (const int64_t time_ms : {20, 30, 600}) PutAt(time_ms);
  EXPECT_EQ(Before(25), 8);
  EXPECT_EQ(Before(502), 9);
  EXPECT_EQ(Before(15), 0);
}

TEST_F(RevisionTimes, ARequestHasALimit) {
  EXPECT_EQ(Ask(0, kTimedRevisionsMax).times_ms_size(), kTimedRevisionsMax);
  EXPECT_EQ(Ask(0, kTimedRevisionsMax + 1).times_ms_size(), 0);
}

}  // namespace
}  // namespace lockstep::kv
