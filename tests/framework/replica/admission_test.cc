// Which requests Proposals lets in, on both sides of each limit.
#include <gtest/gtest.h>

#include <string>

#include "tests/framework/replica/proposals_fixture.h"

namespace lockstep::replica {
namespace {

// Each unit of the share lets in one request and 1,000 bytes. The share begins at 64.
class AdmissionTest : public ProposalsTest {
 protected:
  static constexpr char kLate[] = "it would not be answered in time";
  static constexpr char kTooMany[] = "too many requests are pending";

  explicit AdmissionTest(size_t bytes_max = 256'000)
      : ProposalsTest({.count_max = 256, .bytes_max = bytes_max, .waiting_bytes_max = 256'000}) {
    Pass(10'000);
  }
  void Pass(int milliseconds) {
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(milliseconds));
    scheduler_.RunReady();
  }
  // "in", "waits", or the message of the refusal.
  std::string Offer(size_t bytes = 1, int milliseconds = 60'000) {
    const size_t before = proposals_.pending_count();
    const Caller& caller =
        Propose(std::string(bytes, 'x'), scheduler_.now() + Milliseconds(milliseconds));
    if (caller.done) return std::string(caller.result.status().message());
    return proposals_.pending_count() > before ? "in" : "waits";
  }
  void AnswerOldest() { Applied(proposals_.acked_below().value(), Admission::kNew, ""); }
  // One request is answered after that time. Returns the share.
  size_t AnswerTakes(int milliseconds) {
    EXPECT_EQ(Offer(), "in");
    Pass(milliseconds);
    AnswerOldest();
    return proposals_.share();
  }
  // How many are let in one after the other, each giving up at once.
  size_t NumbersLeft(machine::Purpose purpose) {
    size_t count = 0;
    scope_.Spawn("hasty", [&](Fiber& fiber) {
      while (
          count <= ClientSessions::kWindowMax &&
          absl::IsDeadlineExceeded(proposals_.Propose(fiber, "", fiber.now(), purpose).status())) {
        ++count;
      }
    });
    scheduler_.RunReady();
    return count;
  }
};

TEST_F(AdmissionTest, QuickAnswersRaiseTheShareFourTimesASecondAndSlowOnesCutIt) {
  EXPECT_EQ(AnswerTakes(499), 80u);
  EXPECT_EQ(AnswerTakes(249), 80u);
  EXPECT_EQ(AnswerTakes(1), 100u);
  EXPECT_EQ(AnswerTakes(500), 100u);
  EXPECT_EQ(AnswerTakes(1000), 100u);
  EXPECT_EQ(AnswerTakes(1001), Proposals::kShareMin);
}

TEST_F(AdmissionTest, WithoutAnswersTheShareFallsToWhatWouldTakeASecond) {
  for (int i = 0; i < 41; ++i) Offer();
  for (const auto& [milliseconds, share] : {std::pair(2000, 20U), {249, 20U}, {1, 18U}}) {
    Pass(milliseconds);
    EXPECT_EQ(Offer(), "waits");
    EXPECT_EQ(proposals_.share(), share);
  }
  Pass(1750);
  EXPECT_EQ(Offer(), kTooMany);
}

TEST_F(AdmissionTest, AfterAStallRequestsWaitUntilTheShareHasGrownBack) {
  AnswerTakes(1500);
  for (int i = 0; i < 5; ++i) AnswerTakes(450);
  const size_t share = proposals_.share();
  ASSERT_LT(share, Proposals::kShareFirst);
  for (size_t i = 0; i < share; ++i) EXPECT_EQ(Offer(), "in");
  EXPECT_EQ(Offer(), "waits");
  AnswerOldest();
  EXPECT_EQ(proposals_.pending_count(), share);
}

TEST_F(AdmissionTest, NeitherARefusalNorAnOvertakingAnswerRaisesTheShare) {
  Offer();
  Offer();
  Take();
  Applied(2, Admission::kNew, "");
  proposals_.OnRefused({RequestNumber(1)}, /*is_overloaded=*/true);
  Pass(0);
  ASSERT_EQ(proposals_.pending_count(), 0u);
  EXPECT_EQ(proposals_.share(), Proposals::kShareFirst);
}

TEST_F(AdmissionTest, SlownessIsForgottenAfterMoreThanASecondWithNothingPending) {
  AnswerTakes(2000);
  for (const int milliseconds : {1000, 5000}) {
    Pass(milliseconds);
    Propose("u", kNoDeadline, machine::Purpose::kUpkeep);
    EXPECT_EQ(proposals_.share(), Proposals::kShareMin);
  }
  AnswerOldest();
  AnswerOldest();
  Pass(1001);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Offer(1, 100), "in");
}

TEST_F(AdmissionTest, BehindOthersADeadlineMustCoverTheLastWaitAndThePresentOne) {
  AnswerTakes(0);
  AnswerTakes(200);
  Offer();
  EXPECT_EQ(Offer(1, 199), "in");
  Pass(100);
  EXPECT_EQ(Offer(1, 199), kLate);
  EXPECT_EQ(Offer(), "in");
  Pass(800);
  EXPECT_EQ(Offer(1, 899), kLate);
  EXPECT_EQ(Offer(1, 900), "in");
}

TEST_F(AdmissionTest, OneRequestMakesOthersLateOnlyIfItIsLarge) {
  for (const size_t bytes : {1000U, 1001U}) {
    Offer(bytes - kEnvelopeHeaderBytes);
    Pass(600);
    EXPECT_EQ(Offer(1, 100), bytes > 1000 ? kLate : "in");
    Pass(100);
    AnswerOldest();
  }
}

TEST_F(AdmissionTest, ANodeWithItsWholeShareCallsNobodyLate) {
  for (int i = 0; i < 10; ++i) AnswerTakes(400);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Offer(1, 100), "in");
}

TEST_F(AdmissionTest, BytesAreLetInAndMayWaitUpToTheirLimits) {
  EXPECT_EQ(Offer(100'000), "in") << "it is alone";
  Pass(600);
  AnswerOldest();
  Offer(60'000 - kEnvelopeHeaderBytes);
  EXPECT_EQ(Offer(4001), "waits");
  EXPECT_EQ(Offer(4000), "in");
  EXPECT_EQ(Offer(256'000 - 4000), kTooMany);
  EXPECT_EQ(Offer(256'000 - 4001), "waits");
}

TEST_F(AdmissionTest, AfterTwoSlowSecondsNobodyWaitsForATurnOrAsksTheLeaderAgain) {
  Offer(60'000);
  Take();
  Pass(2000);
  EXPECT_EQ(Offer(), "waits");
  Pass(1999);
  EXPECT_EQ(Offer(), "waits");
  Pass(1);
  EXPECT_EQ(Offer(), kTooMany);
  Pass(250);
  Offer();
  EXPECT_TRUE(callers_[2]->done);
  proposals_.OnRefused({RequestNumber(1)}, /*is_overloaded=*/true, scheduler_.now());
  Pass(0);
  EXPECT_TRUE(absl::IsResourceExhausted(callers_[0]->result.status()));
}

TEST_F(AdmissionTest, AFullLogMakesANodeSlowUntilItHasRoom) {
  log_is_full_ = true;
  EXPECT_EQ(Offer(), "waits");
  Pass(1500);
  proposals_.OnLogCut();
  Pass(500);
  EXPECT_TRUE(callers_[0]->done);
  log_is_full_ = false;
  EXPECT_EQ(Offer(60'000), "in");
  EXPECT_EQ(Offer(60'000), "waits");
}

class AdmissionOfFewBytes : public AdmissionTest {
 protected:
  AdmissionOfFewBytes() : AdmissionTest(100) {}
};

TEST_F(AdmissionOfFewBytes, ALimitBelowTheWholeShareAdaptsToo) {
  EXPECT_LT(AnswerTakes(2000), Proposals::kShareFirst);
}

TEST_F(AdmissionTest, NumbersBehindAStuckRequestStayInTheWindowAndUpkeepGetsTheLast) {
  Offer();
  EXPECT_EQ(NumbersLeft(machine::Purpose::kRequest),
            ClientSessions::kWindowMax - limits::kPendingUpkeepMax - 1);
  EXPECT_EQ(NumbersLeft(machine::Purpose::kUpkeep), limits::kPendingUpkeepMax);
}

TEST_F(AdmissionTest, NumbersBehindStuckUpkeepStayInTheWindow) {
  Propose("u", kNoDeadline, machine::Purpose::kUpkeep);
  EXPECT_EQ(NumbersLeft(machine::Purpose::kRequest),
            ClientSessions::kWindowMax - limits::kPendingUpkeepMax - 1);
  AnswerOldest();
  EXPECT_EQ(Offer(), "in");
}

}  // namespace
}  // namespace lockstep::replica
