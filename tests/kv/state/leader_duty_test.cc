// When a leader proposes ticks and sweeps. Times are milliseconds of a virtual clock.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "kv/state/mvcc/compaction.h"
#include "tests/kv/state/lessor_testing.h"

namespace lockstep::kv {
namespace {

class LeaderDutyTest : public LessorTest, public machine::Proposer {
 protected:
  using Times = std::vector<int64_t>;

  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command,
                                      MonoTime deadline) override {
    times_.push_back((fiber.now() - MonoTime()) / Milliseconds(1));
    CHECK_LT(times_.size(), 1000U);
    timeouts_.push_back((deadline - fiber.now()) / Milliseconds(1));
    last_ = command;
    if (delay_ > 0) fiber.SleepFor(Milliseconds(delay_));
    if (fails_) return absl::UnavailableError("no quorum");
    MachineOnMap::Context context(kv_.machine.store());
    return kv_.machine.machine().Apply(fiber, command, context);
  }
  void Lead() {
    kv_.machine.Load();
    duty_.Spawn("duty", [&](Fiber& fiber) { kv_.machine.machine().LeaderDuty(fiber, *this); });
    kv_.machine.scheduler().RunReady();
  }
  // Returns the times of the proposals since the last call.
  Times RunTo(int64_t time) {
    fiber::Scheduler& scheduler = kv_.machine.scheduler();
    const MonoTime end = MonoTime() + Milliseconds(time);
    while (scheduler.now() < end) {
      scheduler.AdvanceTo(std::min(end, scheduler.next_deadline()));
      scheduler.RunReady();
    }
    Times times;
    times.swap(times_);
    return times;
  }
  internal::LeaseTick LastTick() const {
    internal::LeaseTick tick;
    CHECK(last_[0] == static_cast<char>(CommandKind::kLeaseTick) &&
          tick.ParseFromString(last_.substr(1)));
    return tick;
  }
  void SetAlarm(etcdserverpb::AlarmType type, bool is_raised) {
    etcdserverpb::AlarmRequest request;
    request.set_action(is_raised ? etcdserverpb::AlarmRequest::ACTIVATE
                                 : etcdserverpb::AlarmRequest::DEACTIVATE);
    request.set_alarm(type);
    kv_.Call<etcdserverpb::AlarmResponse>(CommandKind::kAlarm, request);
  }
  void WriteChanges(int64_t count) {
    for (int64_t i = 0; i < count; ++i) kv_.Put("a", "v");
  }
  void CompactMoreThanOneSweep() {
    WriteChanges(kSweepChangesMax + 1);
    kv_.Compact(kv_.Put("a", "v").revision());
  }

  int64_t delay_ = 0;
  bool fails_ = false;
  Times times_;
  Times timeouts_;
  std::string last_;
  fiber::Scope duty_{kv_.machine.scheduler()};
};

TEST_F(LeaderDutyTest, TicksComeEverySecondAndAtTheEndOfALease) {
  Lead();
  Grant(7, 2);
  EXPECT_EQ(RunTo(2339), (Times{300, 1300, 2240}));
  EXPECT_EQ(Keys(7), "");
  EXPECT_EQ(RunTo(9000), Times{2340});
  EXPECT_EQ(Keys(7), "-");
  delay_ = 1;
  Grant(8, 5);
  EXPECT_EQ(RunTo(10'500), (Times{9000, 10'000}));
}

TEST_F(LeaderDutyTest, TheFirstGrantStartsTheTicks) {
  Lead();
  EXPECT_EQ(RunTo(5000), Times{});
  Grant(7, 10);
  EXPECT_EQ(RunTo(6000), Times{5300});
}

TEST_F(LeaderDutyTest, LaterGrantsDoNotPostponeTheTickForTheFirst) {
  Grant(7, 10);
  Lead();
  RunTo(500);
  Grant(8, 10);
  RunTo(600);
  Grant(9, 10);
  EXPECT_EQ(RunTo(800), Times{700});
  Renew({7});
  EXPECT_EQ(RunTo(1500), Times{1000});
}

TEST_F(LeaderDutyTest, ANewLeaderCountsFromTheStoredTime) {
  Grant(7, 10);
  TickTo(4000);
  RunTo(60'000);
  Lead();
  EXPECT_EQ(RunTo(61'000), (Times{60'300, 60'300}));
  EXPECT_EQ(LastTick().to(), 4300);
}

TEST_F(LeaderDutyTest, APauseOfTheLeaderDoesNotCountAndStartsOneGracePeriod) {
  Lead();
  Grant(7, 10);
  RunTo(8500);
  EXPECT_EQ(LastTick().grace_margin(), 0U);
  const int64_t before = LastTick().to();
  kv_.machine.scheduler().AdvanceTo(MonoTime() + Seconds(60));
  kv_.machine.scheduler().RunReady();
  EXPECT_EQ(LastTick().to(), before + 1000);
  // As in etcd after an election: the TTL and one election timeout.
  RunTo(71'000);
  EXPECT_EQ(Keys(7), "");
  RunTo(71'050);
  EXPECT_EQ(Keys(7), "-");
}

TEST_F(LeaderDutyTest, AQuickFailoverKeepsWhatThePreviousLeaderMayHavePromised) {
  Grant(7, 10);
  TickTo(4000);
  Lead();
  // It may have answered a renewal 2 s after that tick.
  RunTo(12'000);
  EXPECT_EQ(Keys(7), "");
  RunTo(12'050);
  EXPECT_EQ(Keys(7), "-");
}

TEST_F(LeaderDutyTest, ATickThatWaitsForAStalledDiskExpiresNothing) {
  Lead();
  Grant(7, 2);
  RunTo(2000);
  delay_ = 30'000;
  RunTo(3000);
  delay_ = 0;
  RunTo(36'000);
  EXPECT_EQ(Keys(7), "");
  RunTo(36'500);
  EXPECT_EQ(Keys(7), "-");
}

TEST_F(LeaderDutyTest, TimeInWhichTicksFailDoesNotCount) {
  Lead();
  Grant(7, 1000);
  RunTo(5000);
  fails_ = true;
  RunTo(35'000);
  EXPECT_EQ(TimeToLive(7).response.ttl(), 995);
  fails_ = false;
  RunTo(35'500);
  EXPECT_EQ(TimeToLive(7).response.ttl(), 994);
}

TEST_F(LeaderDutyTest, FailedTicksAreRepeatedWithLongerTimeouts) {
  Grant(7, 10);
  fails_ = true;
  Lead();
  EXPECT_EQ(RunTo(550), (Times{300, 400, 500}));
  EXPECT_EQ(timeouts_, (Times{400, 800, 1600}));
}

TEST_F(LeaderDutyTest, SlowTicksGetALargerAllowance) {
  Grant(7, 10);
  delay_ = 100;
  Lead();
  RunTo(3000);
  EXPECT_EQ(LastTick().until() - LastTick().to(), 200);
}

TEST_F(LeaderDutyTest, LeaseTimeStandsStillWhileTheStoreIsCorrupt) {
  Grant(7, 1);
  SetAlarm(etcdserverpb::CORRUPT, true);
  Lead();
  EXPECT_EQ(RunTo(1400), (Times{300, 800, 1300}));
  SetAlarm(etcdserverpb::CORRUPT, false);
  // A grant that is refused must not stop the clock.
  SetAlarm(etcdserverpb::NOSPACE, true);
  EXPECT_TRUE(Grant(8, 1).Is(kNoSpace));
  EXPECT_EQ(RunTo(1900), (Times{1800, 1800}));
  EXPECT_EQ(LastTick().to(), 500);
}

TEST_F(LeaderDutyTest, LeasesEndWhileAuthenticationIsOn) {
  Grant(7, 1);
  AuthBook& book = kv_.machine.machine().auth();
  book.AddUser("root", "", true, kv_.machine.store());
  book.GrantRole("root", "root", kv_.machine.store());
  ASSERT_EQ(book.Enable(kv_.machine.store()), nullptr);
  Lead();
  RunTo(4000);
  EXPECT_EQ(kv_.machine.machine().counts().leases_ended, 1U);
}

TEST_F(LeaderDutyTest, SweepsRestWhileClientsWrite) {
  WriteChanges(4 * kSweepChangesMax);
  kv_.Compact(kv_.Put("a", "v").revision());
  delay_ = 15;
  Lead();
  kv_.Put("a", "v");
  EXPECT_EQ(RunTo(99), (Times{0, 60, 80}));
}

TEST_F(LeaderDutyTest, SweepsOutrunWritesWithUpToTwentyInFlight) {
  CompactMoreThanOneSweep();
  delay_ = 1000;
  Lead();
  WriteChanges(kSweepChangesMax);
  EXPECT_EQ(RunTo(100), (Times{0, 10, 10}));
  WriteChanges(12 * kSweepChangesMax);
  EXPECT_EQ(RunTo(200).size(), 17U);
}

TEST_F(LeaderDutyTest, FailedSweepsPause) {
  fails_ = true;
  Lead();
  CompactMoreThanOneSweep();
  EXPECT_EQ(RunTo(499), Times{0});
  fails_ = false;
  EXPECT_EQ(RunTo(5000), Times{500});
}

TEST_F(LeaderDutyTest, AFinishedSweepIsNotRepeatedAfterARestart) {
  kv_.Compact(kv_.Put("a", "v").revision());
  Lead();
  EXPECT_EQ(RunTo(1000), Times{});
}

TEST_F(LeaderDutyTest, SweepsThatSucceedDoNotPause) {
  WriteChanges(22 * kSweepChangesMax);
  kv_.Compact(kv_.Put("a", "v").revision());
  Lead();
  EXPECT_EQ(RunTo(300).size(), 22U);
}

}  // namespace
}  // namespace lockstep::kv
