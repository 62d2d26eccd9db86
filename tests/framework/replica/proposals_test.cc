#include "framework/replica/proposals.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/base/mutant_on.h"
#include "framework/base/random.h"
#include "framework/members/envelope.h"
#include "framework/replica/mutants.h"
#include "framework/store/memory_store.h"
#include "tests/framework/replica/proposals_fixture.h"
#include "tests/framework/replica/support.h"

namespace lockstep::replica {
namespace {

TEST_F(ProposalsTest, TheRegistrationLeadsEveryBatchUntilItIsApplied) {
  Propose("a");
  EXPECT_EQ(Take(), "r 1:a");
  Propose("b");
  EXPECT_EQ(Take(), "r 2:b");
  Registered();
  Propose("c");
  EXPECT_EQ(Take(), "3:c");
  EXPECT_EQ(Take(), "");
}

TEST_F(ProposalsTest, ACallReturnsWhenItsCommandIsAppliedHere) {
  const Caller& caller = Propose("a");
  Take();
  Registered();
  EXPECT_FALSE(caller.done);
  Applied(1, Admission::kNew, "result");
  ASSERT_TRUE(caller.done);
  EXPECT_EQ(*caller.result, "result");
}

TEST_F(ProposalsTest, RequestsOfOtherSessionsAreNotOurs) {
  const Caller& caller = Propose("a");
  Take();
  Applied(1, Admission::kNew, "theirs", SessionId(78));
  EXPECT_FALSE(caller.done);
}

TEST_F(ProposalsTest, ANewLeaderGetsTheSameNumbersAgain) {
  Propose("a");
  Propose("b");
  EXPECT_EQ(Take(), "r 1:a 2:b");
  Registered();
  Applied(1, Admission::kNew, "");
  proposals_.ResendAll();
  EXPECT_EQ(Take(), "2:b");
}

TEST_F(ProposalsTest, OnlyWhatIsOverdueIsSentAgain) {
  Registered();
  Propose("a");
  EXPECT_EQ(Take(), "1:a");
  scheduler_.AdvanceTo(scheduler_.now() + Seconds(1));
  Propose("b");
  EXPECT_EQ(Take(), "2:b");
  proposals_.ResendOverdue(scheduler_.now(), Milliseconds(500));
  EXPECT_EQ(Take(), "1:a");
}

TEST_F(ProposalsTest, WhatIsOverdueAgainIsSentAfterTwiceAsLong) {
  Registered();
  Propose("a");
  EXPECT_EQ(Take(), "1:a");
  std::string waited;
  for (int half_seconds = 1; half_seconds <= 20; ++half_seconds) {
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(500));
    proposals_.ResendOverdue(scheduler_.now(), Milliseconds(500));
    if (!Take().empty()) absl::StrAppend(&waited, half_seconds, " ");
  }
  EXPECT_EQ(waited, "1 3 7 15 ") << "0.5 s, then 1, 2 and 4 s, and never more";
}

TEST_F(ProposalsTest, WhoWasRefusedByTheOnlyLeaderThatHeardOfItIsTold) {
  Registered();
  const Caller& once = Propose("a", scheduler_.now() + Seconds(2));
  EXPECT_EQ(Take(), "1:a");
  scheduler_.AdvanceTo(scheduler_.now() + Seconds(1));
  proposals_.OnRefused({RequestNumber(1), RequestNumber(9)}, true, scheduler_.now());
  scheduler_.RunReady();
  ASSERT_TRUE(once.done);
  EXPECT_TRUE(absl::IsResourceExhausted(once.result.status()));
  proposals_.ResendAll();
  EXPECT_EQ(Take(), "") << "nothing happened and nothing will";
  EXPECT_EQ(proposals_.request_bytes(), 0u);
}

TEST_F(ProposalsTest, WhoHasTimeLeftIsSentAgainToAnOverloadedLeader) {
  Registered();
  const Caller& caller = Propose("a", scheduler_.now() + Seconds(5));
  EXPECT_EQ(Take(), "1:a");
  proposals_.OnRefused({RequestNumber(1)}, true, scheduler_.now());
  scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(500));
  EXPECT_FALSE(caller.done);
  proposals_.ResendOverdue(scheduler_.now(), Milliseconds(500));
  EXPECT_EQ(Take(), "1:a");
  Applied(1, Admission::kNew, "result");
  ASSERT_TRUE(caller.done);
  EXPECT_EQ(*caller.result, "result");
}

// A burst of large requests fills the log before its first flush has ended.
TEST_F(ProposalsTest, WhileTheLogIsFullRequestsWaitAndUpkeepDoesNot) {
  bool is_full = true;
  Proposals proposals(kProposerSession, kOwner, {}, [&] { return is_full; });
  fiber::Scope scope(scheduler_);
  std::vector<absl::Status> ended;
  const auto propose = [&](machine::Purpose purpose) {
    scope.Spawn("caller", [&, purpose](Fiber& fiber) {
      const MonoTime deadline = fiber.now() + Seconds(2);
      ended.push_back(proposals.Propose(fiber, "c", deadline, purpose).status());
    });
    scheduler_.RunReady();
  };
  propose(machine::Purpose::kRequest);
  EXPECT_EQ(proposals.pending_count(), 0u);
  propose(machine::Purpose::kUpkeep);
  EXPECT_EQ(proposals.pending_count(), 1u);
  is_full = false;
  proposals.OnLogCut();
  scheduler_.RunReady();
  EXPECT_EQ(proposals.pending_count(), 2u);
  is_full = true;
  propose(machine::Purpose::kRequest);
  scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(1100));
  scheduler_.RunReady();
  ASSERT_EQ(ended.size(), 1u) << "half of its time is over";
  EXPECT_TRUE(absl::IsResourceExhausted(ended[0])) << ended[0];
}

TEST_F(ProposalsTest, RequestsOutlastASlowFlushButNotALogThatStaysFull) {
  Proposals proposals(kProposerSession, kOwner, {}, [] { return true; });
  fiber::Scope scope(scheduler_);
  std::optional<absl::Status> ended;
  scope.Spawn("caller", [&](Fiber& fiber) {
    ended = proposals.Propose(fiber, "c", fiber.now() + Seconds(60)).status();
  });
  for (int tenths = 0; tenths <= 25; ++tenths) {
    scheduler_.RunReady();
    ASSERT_EQ(ended.has_value(), tenths >= 20) << tenths;
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(100));
  }
  EXPECT_TRUE(absl::IsResourceExhausted(*ended)) << *ended;
}

TEST_F(ProposalsTest, ARefusalSaysNothingOfAnEarlierCopy) {
  Registered();
  const Caller& twice = Propose("a");
  EXPECT_EQ(Take(), "1:a");
  proposals_.ResendAll();
  EXPECT_EQ(Take(), "1:a");
  proposals_.OnRefused({RequestNumber(1)}, true, scheduler_.now());
  scheduler_.RunReady();
  EXPECT_FALSE(twice.done) << "the first leader may have taken it";
  Applied(1, Admission::kNew, "result");
  ASSERT_TRUE(twice.done);
  EXPECT_EQ(*twice.result, "result");
}

TEST_F(ProposalsTest, WhoWasRefusedAsOftenAsItWasSentIsTold) {
  Registered();
  const Caller& thrice = Propose("a", scheduler_.now() + Seconds(2));
  scheduler_.AdvanceTo(scheduler_.now() + Seconds(1));
  Take();
  for (int again = 0; again < 2; ++again) {
    proposals_.ResendAll();
    EXPECT_EQ(Take(), "1:a");
  }
  proposals_.OnRefused({RequestNumber(1)}, true, scheduler_.now());
  proposals_.OnRefused({RequestNumber(1)}, false, scheduler_.now());
  scheduler_.RunReady();
  EXPECT_FALSE(thrice.done) << "a copy is on its way, or in a log";
  proposals_.OnRefused({RequestNumber(1)}, true, scheduler_.now());
  scheduler_.RunReady();
  ASSERT_TRUE(thrice.done);
  EXPECT_TRUE(absl::IsResourceExhausted(thrice.result.status()));
}

TEST_F(ProposalsTest, WhoDoesNotLeadSendsNobodyAway) {
  Registered();
  const Caller& caller = Propose("a");
  Take();
  proposals_.OnRefused({RequestNumber(1)}, false, scheduler_.now());
  scheduler_.RunReady();
  EXPECT_FALSE(caller.done);
  proposals_.ResendAll();
  EXPECT_EQ(Take(), "1:a") << "another one may take it";
}

// Callers come and go at random; what is held is what waits, and never more than the limits.
TEST_F(ProposalsTest, NoMoreIsHeldThanTheLimitsSay) {
  constexpr ProposalLimits kLimits{.count_max = 5, .bytes_max = 2000, .waiting_bytes_max = 0};
  Proposals proposals(kProposerSession, kOwner, kLimits);
  base::SequentialRandom random(7);
  fiber::Scope scope(scheduler_);
  size_t waiting = 0;
  size_t refused = 0;
  size_t most_bytes = 0;
  for (int i = 0; i < 2000; ++i) {
    const std::string command(random.Below(800), 'c');
    const MonoTime deadline =
        scheduler_.now() + Milliseconds(1 + static_cast<int64_t>(random.Below(20)));
    scope.Spawn("caller", [&, command, deadline](Fiber& fiber) {
      ++waiting;
      const auto result = proposals.Propose(fiber, command, deadline);
      --waiting;
      refused += absl::IsResourceExhausted(result.status()) ? 1 : 0;
    });
    scheduler_.RunReady();
    ASSERT_EQ(proposals.pending_count(), waiting);
    ASSERT_LE(proposals.pending_count(), kLimits.count_max);
    ASSERT_LE(proposals.request_bytes(), kLimits.bytes_max + 64 * kLimits.count_max);
    most_bytes = std::max(most_bytes, proposals.request_bytes());
    for (const wire::ForwardItem& item : proposals.TakeUnsent(scheduler_.now(), 1 << 20).items) {
      if (random.Below(4) == 0) proposals.OnRefused({item.number}, true, scheduler_.now());
    }
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(1));
    scheduler_.RunReady();
  }
  EXPECT_GT(most_bytes, kLimits.bytes_max / 2);
  EXPECT_GT(refused, 500u);
  scheduler_.AdvanceTo(scheduler_.now() + Seconds(1));
  scheduler_.RunReady();
  EXPECT_EQ(proposals.request_bytes(), 0u);
}

// Two hundred requests a second come, half of them can be answered: those that are let in are
// answered in time, the others refused at once.
TEST_F(ProposalsTest, WhereAnswersTakeTooLongFewAreLetIn) {
  Registered();
  size_t late = 0;
  size_t refused = 0;
  for (int i = 0; i < 200 * 60; ++i) {
    scope_.Spawn("caller", [&, i](Fiber& fiber) {
      const auto result = proposals_.Propose(fiber, "c", fiber.now() + Seconds(5));
      if (i < 200 * 40) return;
      late += absl::IsDeadlineExceeded(result.status()) ? 1 : 0;
      refused += absl::IsResourceExhausted(result.status()) ? 1 : 0;
    });
    scheduler_.RunReady();
    Take();
    if (i % 2 == 0) Applied(proposals_.acked_below().value(), Admission::kNew, "");
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(5));
    scheduler_.RunReady();
  }
  EXPECT_LT(proposals_.share(), Proposals::kShareWhole / 8);
  EXPECT_EQ(late, 0u);
  EXPECT_GT(refused, 100u * 15);
  // Then the leader is quick again.
  for (int i = 0; i < 400; ++i) {
    Propose("c", scheduler_.now() + Seconds(5));
    Take();
    while (proposals_.pending_count() > 0) {
      Applied(proposals_.acked_below().value(), Admission::kNew, "");
    }
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(50));
  }
  EXPECT_EQ(proposals_.share(), Proposals::kShareWhole);
}

// A thousand callers that never give up, where a hundred a second are answered.
TEST_F(ProposalsTest, BehindTheFirstWaveHardlyAnybodyWaitsInVain) {
  Registered();
  size_t answered = 0;
  size_t late = 0;
  fiber::Scope scope(scheduler_);
  for (int i = 0; i < 1000; ++i) {
    scope.Spawn("caller", [&](Fiber& fiber) {
      for (;;) {
        const auto result = proposals_.Propose(fiber, "c", fiber.now() + Seconds(5));
        answered += result.ok() ? 1 : 0;
        late += absl::IsDeadlineExceeded(result.status()) ? 1 : 0;
        if (!result.ok()) fiber.SleepFor(Milliseconds(100));
      }
    });
  }
  scheduler_.RunReady();
  for (int i = 0; i < 100 * 60; ++i) {
    Take();
    if (proposals_.pending_count() > 0) {
      Applied(proposals_.acked_below().value(), Admission::kNew, "");
    }
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(10));
    scheduler_.RunReady();
  }
  EXPECT_GT(answered, 5800u);
  EXPECT_LE(late, 600u) << "of the first thousand, half are answered within five seconds";
  // Who has less time than others wait is told so.
  const Caller& hasty = Propose("h", scheduler_.now() + Milliseconds(100));
  ASSERT_TRUE(hasty.done);
  EXPECT_TRUE(absl::IsResourceExhausted(hasty.result.status())) << hasty.result.status();
}

// Two hundred callers with large requests, of which ten a second are answered: what is pending is
// few, and much.
TEST_F(ProposalsTest, OfLargeRequestsHardlyAnyWaitsInVain) {
  Registered();
  size_t answered = 0;
  size_t late = 0;
  fiber::Scope scope(scheduler_);
  for (int i = 0; i < 200; ++i) {
    scope.Spawn("caller", [&](Fiber& fiber) {
      for (;;) {
        const auto result =
            proposals_.Propose(fiber, std::string(500'000, 'c'), fiber.now() + Seconds(5));
        answered += result.ok() ? 1 : 0;
        late += absl::IsDeadlineExceeded(result.status()) ? 1 : 0;
        if (!result.ok()) fiber.SleepFor(Seconds(1));
      }
    });
  }
  scheduler_.RunReady();
  EXPECT_LE(proposals_.request_bytes(), proposals_.limits().bytes_max / 4 + 500'100)
      << "nobody knows yet how long answers take";
  for (int i = 0; i < 10 * 60; ++i) {
    Take();
    if (proposals_.pending_count() > 0) {
      Applied(proposals_.acked_below().value(), Admission::kNew, "");
    }
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(100));
    scheduler_.RunReady();
  }
  EXPECT_GT(answered, 550u);
  EXPECT_EQ(late, 0u);
  // Who has less time than others wait is told so, however few they are.
  const Caller& hasty = Propose("h", scheduler_.now() + Milliseconds(10));
  ASSERT_TRUE(hasty.done);
  EXPECT_TRUE(absl::IsResourceExhausted(hasty.result.status())) << hasty.result.status();
}

// Sixty megabytes at once, on a node that had nothing to do: what is pending stays bounded, and
// everybody has his turn.
TEST_F(ProposalsTest, ABurstOfLargeRequestsTakesTurns) {
  Registered();
  std::vector<const Caller*> callers;
  for (int i = 0; i < 60; ++i) {
    callers.push_back(&Propose(std::string(1 << 20, 'c'), scheduler_.now() + Seconds(5)));
  }
  EXPECT_LT(proposals_.request_bytes(), proposals_.limits().bytes_max / 2);
  for (uint64_t number = 1; number <= 60; ++number) {
    Take();
    scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(20));
    Applied(number, Admission::kNew, "");
    ASSERT_LE(proposals_.request_bytes(), proposals_.limits().bytes_max + (1 << 20));
  }
  for (const Caller* caller : callers) EXPECT_TRUE(caller->result.ok()) << caller->result.status();
}

TEST_F(ProposalsTest, WhoseTurnDoesNotComeIsToldInTime) {
  Registered();
  std::vector<const Caller*> callers;
  for (int i = 0; i < 100; ++i) {
    callers.push_back(&Propose(std::string(1 << 20, 'c'), scheduler_.now() + Seconds(5)));
  }
  const auto refused = [&] {
    return std::count_if(callers.begin(), callers.end(), [](const Caller* caller) {
      return caller->done && absl::IsResourceExhausted(caller->result.status());
    });
  };
  EXPECT_GT(refused(), 20) << "more than may wait";
  EXPECT_LT(refused(), 40);
  scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(2600));
  scheduler_.RunReady();
  EXPECT_GT(refused(), 90) << "half of their time is over, and nothing was answered";
}

// Large requests are answered slowly, and then nobody asks for a while.
TEST_F(ProposalsTest, ARestMakesUpForSlowness) {
  Registered();
  for (uint64_t number = 1; number <= 8; ++number) {
    Propose(std::string(1 << 20, 'c'), scheduler_.now() + Seconds(30));
    Propose(std::string(1 << 20, 'c'), scheduler_.now() + Seconds(30));
    Take();
    scheduler_.AdvanceTo(scheduler_.now() + Seconds(3));
    while (proposals_.pending_count() > 0) {
      Applied(proposals_.acked_below().value(), Admission::kNew, "");
    }
  }
  EXPECT_LT(proposals_.share(), Proposals::kShareFirst);
  scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(1100));
  Propose("c");
  EXPECT_EQ(proposals_.share(), Proposals::kShareFirst);
}

TEST_F(ProposalsTest, ALargeRequestPassesAloneAndPlantedBugLetsEverybodyIn) {
  Proposals proposals(kProposerSession, kOwner,
                      {.count_max = 100, .bytes_max = 10, .waiting_bytes_max = 0});
  fiber::Scope scope(scheduler_);
  size_t waiting = 0;
  const auto propose = [&] {
    scope.Spawn("caller", [&](Fiber& fiber) {
      ++waiting;
      (void)proposals.Propose(fiber, std::string(100, 'c'), kNoDeadline);
      --waiting;
    });
    scheduler_.RunReady();
  };
  propose();
  EXPECT_EQ(waiting, 1u);
  propose();
  EXPECT_EQ(waiting, 1u);
  for (const mutant::Id id : {mutant::kM182PendingUncounted, mutant::kM224PendingBytesUncounted}) {
    const size_t before = waiting;
    mutant::Plant(id);
    propose();
    mutant::Plant(mutant::Id::kNone);
    EXPECT_EQ(waiting, before + 1);
  }
}

TEST_F(ProposalsTest, UpkeepIsLetInHoweverManyRequestsArePending) {
  constexpr size_t kRequests = 3;
  Proposals proposals(kProposerSession, kOwner, {.count_max = kRequests * 4});
  fiber::Scope scope(scheduler_);
  std::vector<absl::Status> results;
  const auto propose = [&](machine::Purpose purpose) {
    scope.Spawn("caller", [&, purpose](Fiber& fiber) {
      results.push_back(proposals.Propose(fiber, "c", kNoDeadline, purpose).status());
    });
    scheduler_.RunReady();
  };
  for (size_t i = 0; i < kRequests + 1; ++i) propose(machine::Purpose::kRequest);
  ASSERT_EQ(results.size(), 1u) << "one too many";
  propose(machine::Purpose::kUpkeep);
  EXPECT_EQ(results.size(), 1u);
  // It goes first, by itself, and a leader that has too much to do is asked again.
  for (int i = 0; i < 2; ++i) {
    const Unsent first = proposals.TakeUnsent(scheduler_.now(), 1 << 20);
    EXPECT_TRUE(first.is_upkeep);
    ASSERT_EQ(first.items.size(), 2u) << "a registration, and the upkeep";
    proposals.OnRefused({first.items.back().number}, /*is_overloaded=*/true, scheduler_.now());
    EXPECT_EQ(results.size(), 1u);
    const Unsent second = proposals.TakeUnsent(scheduler_.now(), 1 << 20);
    EXPECT_FALSE(second.is_upkeep);
    EXPECT_EQ(second.items.size(), kRequests + 1);
    proposals.ResendAll();
  }
  for (size_t i = 1; i < limits::kPendingUpkeepMax; ++i) propose(machine::Purpose::kUpkeep);
  EXPECT_EQ(results.size(), 1u);
  propose(machine::Purpose::kUpkeep);
  EXPECT_EQ(results.size(), 2u) << "there is too much even of that";
  mutant::Plant(mutant::kM228UpkeepRefused);
  propose(machine::Purpose::kUpkeep);
  mutant::Plant(mutant::Id::kNone);
  EXPECT_EQ(results.size(), 3u);
  EXPECT_EQ(proposals.request_count(), kRequests);
}

TEST_F(ProposalsTest, AtItsDeadlineTheOutcomeIsUnknownAndNothingIsRetried) {
  Registered();
  const Caller& caller = Propose("a", scheduler_.now() + Seconds(1));
  EXPECT_EQ(Take(), "1:a");
  EXPECT_EQ(proposals_.acked_below(), RequestNumber(1));
  scheduler_.AdvanceTo(scheduler_.now() + Seconds(1));
  scheduler_.RunReady();
  ASSERT_TRUE(caller.done);
  EXPECT_TRUE(absl::IsDeadlineExceeded(caller.result.status()));
  proposals_.ResendAll();
  EXPECT_EQ(Take(), "");
  EXPECT_EQ(proposals_.acked_below(), RequestNumber(2)) << "nobody waits for it any more";
}

TEST_F(ProposalsTest, ASupersededSessionAbortsItsCallsAndAFreshOneIsOpened) {
  Registered();
  const Caller& caller = Propose("a");
  Take();
  Applied(1, Admission::kUnknownSession, "");
  ASSERT_TRUE(caller.done);
  EXPECT_TRUE(absl::IsAborted(caller.result.status()));
  EXPECT_NE(proposals_.session(), kProposerSession);
  Propose("b");
  EXPECT_EQ(Take(), "r 2:b");
}

// A snapshot may cover both the registration and its closing.
TEST_F(ProposalsTest, ASessionThatWasNeverSeenOpenIsReplacedToo) {
  const Caller& caller = Propose("a");
  Take();
  Applied(1, Admission::kUnknownSession, "");
  EXPECT_TRUE(caller.done);
  EXPECT_NE(proposals_.session(), kProposerSession);
}

TEST_F(ProposalsTest, ASnapshotAnswersWhatItCovers) {
  const Caller& covered = Propose("a");
  const Caller& later = Propose("b");
  Take();
  store::MemoryStore store;
  const auto group = store.Group(GroupId(1));
  const auto transaction = group->Begin();
  ClientSessions sessions;
  sessions.Register(kProposerSession, kOwner, *transaction);
  sessions.Record(kProposerSession, RequestNumber(1), "from the snapshot");
  proposals_.OnSnapshotInstalled(sessions);
  scheduler_.RunReady();
  ASSERT_TRUE(covered.done);
  EXPECT_EQ(*covered.result, "from the snapshot");
  EXPECT_FALSE(later.done);
  proposals_.ResendAll();
  EXPECT_EQ(Take(), "2:b") << "the snapshot knows the session";
}

TEST_F(ProposalsTest, TheFloorIsTheOldestCallThatWaits) {
  Registered();
  Propose("a");
  Propose("b");
  Applied(2, Admission::kNew, "");
  EXPECT_EQ(proposals_.acked_below(), RequestNumber(1));
  Applied(1, Admission::kDuplicate, "");
  EXPECT_EQ(proposals_.acked_below(), RequestNumber(3));
}

TEST_F(ProposalsTest, ARequestTellsWhichResultsMayBeForgotten) {
  Registered();
  Propose("a");
  Propose("b");
  Take();
  Applied(1, Admission::kNew, "");
  Propose("c");
  const Unsent unsent = proposals_.TakeUnsent(scheduler_.now(), 1 << 20);
  EXPECT_EQ(DecodeEnvelope(*unsent.items.at(0).payload)->acked_below, RequestNumber(2));
}

TEST_F(ProposalsTest, ABatchEndsAtItsBytesAndLeavesOutWhoHasGone) {
  Propose("gone", scheduler_.now() + Seconds(1));
  Propose("b");
  Propose("c");
  scheduler_.AdvanceTo(scheduler_.now() + Seconds(1));
  scheduler_.RunReady();
  EXPECT_EQ(proposals_.TakeUnsent(scheduler_.now(), kEnvelopeHeaderBytes + 1).items.size(), 2u);
  proposals_.ResendAll();
  EXPECT_EQ(Take(), "r 2:b 3:c");
  EXPECT_EQ(Take(), "");
  Applied(1, Admission::kNew, "too late");
  proposals_.OnRefused({RequestNumber(1)}, true);
  EXPECT_EQ(proposals_.pending_count(), 2u);
}

TEST_F(ProposalsTest, WhatIsOverdueIsQueuedOnce) {
  Registered();
  Propose("a");
  Take();
  scheduler_.AdvanceTo(scheduler_.now() + Seconds(1));
  for (int i = 0; i < 2; ++i) proposals_.ResendOverdue(scheduler_.now(), Milliseconds(500));
  EXPECT_EQ(Take(), "1:a");
}

// The caller's fiber has not run between the two.
TEST_F(ProposalsTest, AResultStandsWhateverComesBeforeItsCallerWakes) {
  Registered();
  const Caller& caller = Propose("a");
  Take();
  std::vector<AppliedRequest> requests = {
      {kProposerSession, RequestNumber(1), Admission::kNew, "result"},
      {kProposerSession, RequestNumber(1), Admission::kStale, ""}};
  proposals_.OnApplied(requests);
  proposals_.OnRefused({RequestNumber(1)}, true);
  proposals_.ResendAll();
  EXPECT_FALSE(proposals_.has_unsent());
  Applied(1, Admission::kUnknownSession, "");
  EXPECT_EQ(caller.result.value_or("lost"), "result");
}

TEST_F(ProposalsTest, OnlyOverloadSendsAnybodyAwayAndNeverUpkeep) {
  Registered();
  const Caller& request = Propose("a");
  scope_.Spawn("upkeep", [this](Fiber& fiber) {
    ADD_FAILURE()
        << proposals_.Propose(fiber, "u", kNoDeadline, machine::Purpose::kUpkeep).status();
  });
  scheduler_.RunReady();
  EXPECT_EQ(Take(), "2:u");
  EXPECT_EQ(Take(), "1:a");
  proposals_.OnRefused({RequestNumber(1)}, /*is_overloaded=*/false);
  proposals_.OnRefused({RequestNumber(2)}, /*is_overloaded=*/true);
  scheduler_.RunReady();
  EXPECT_FALSE(request.done);
}

TEST_F(ProposalsTest, OneBurstAfterAnotherFindsRoomToWait) {
  Registered();
  for (uint64_t first = 1; first < 100; first += 40) {
    std::vector<const Caller*> callers(40);
    for (const Caller*& caller : callers) caller = &Propose(std::string(1 << 20, 'c'));
    for (uint64_t number = first; number < first + 40; ++number)
      Applied(number, Admission::kNew, "");
    for (const Caller* caller : callers)
      ASSERT_TRUE(caller->result.ok()) << caller->result.status();
  }
}

TEST_F(ProposalsTest, ALogThatWasCutInBetweenHasNotBeenFullForLong) {
  bool is_full = true;
  Proposals proposals(kProposerSession, kOwner, {}, [&] { return is_full; });
  fiber::Scope scope(scheduler_);
  int ended = 0;
  for (int round = 0; round < 3; ++round) {
    is_full = true;
    scope.Spawn("caller", [&](Fiber& fiber) {
      proposals.Propose(fiber, "c", kNoDeadline).IgnoreError();
      ++ended;
    });
    for (int half_seconds = 0; half_seconds < 3; ++half_seconds) {
      scheduler_.RunReady();
      scheduler_.AdvanceTo(scheduler_.now() + Milliseconds(500));
    }
    is_full = false;
    proposals.OnLogCut();
    scheduler_.RunReady();
    ASSERT_EQ(ended, round);
    std::vector<AppliedRequest> requests = {
        {kProposerSession, proposals.acked_below(), Admission::kNew, ""}};
    proposals.OnApplied(requests);
    scheduler_.RunReady();
    scheduler_.AdvanceTo(scheduler_.now() + Seconds(2));
  }
}

TEST_F(ProposalsTest, WhatIsAnsweredWhileItIsQueuedIsNotSentAgain) {
  Registered();
  Propose("a");
  Take();
  proposals_.ResendAll();
  std::vector<AppliedRequest> requests{{kProposerSession, RequestNumber(1), Admission::kNew, ""}};
  proposals_.OnApplied(requests);
  EXPECT_EQ(Take(), "");
}

TEST_F(ProposalsTest, ARefusalThatComesTwiceDoesNotCountForALaterCopy) {
  const Caller& caller = Propose("a");
  Take();
  for (int i = 0; i < 2; ++i) proposals_.OnRefused({RequestNumber(1)}, /*is_overloaded=*/false);
  for (int i = 0; i < 2; ++i) {
    proposals_.ResendAll();
    Take();
  }
  proposals_.OnRefused({RequestNumber(1)}, /*is_overloaded=*/true);
  scheduler_.RunReady();
  EXPECT_FALSE(caller.done);
}

}  // namespace
}  // namespace lockstep::replica
