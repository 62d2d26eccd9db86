// Synced stores and their hub in universes, and bugs that these must find.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <initializer_list>
#include <string>
#include <vector>

#include "docs-memory/hub/mutants.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/sync/mutants.h"
#include "framework/store/mutants.h"
#include "tests/docs-memory/seeds.h"

namespace lockstep::docs {
namespace {

using testing::AnyOf;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

TEST(SyncUniverse, ConvergesAndLosesNothing) {
  Reached all = ExpectSeedsPass(SyncRun(), 1, 9);
  EXPECT_GT(all["docs.written"], 400u);
  EXPECT_GT(all["hub.conflict"], 5u);
  EXPECT_GT(all["edge.power_loss"], 5u);
}

// Runs variants of the seed's scenario, which must pass, until one reaches the whole situation. So
// a change of the timing costs more runs, but cannot leave a test that passes without its
// situation.
void ExpectSurvives(std::initializer_list<uint64_t> seeds,
                    const std::vector<std::string>& situation, const SyncRunOptions& options = {}) {
  constexpr uint64_t kVariantsMax = 40;
  for (const uint64_t seed : seeds) {
    std::vector<std::string> missed = situation;
    for (uint64_t variant = 0; variant < kVariantsMax && !missed.empty(); ++variant) {
      Reached reached = ExpectSeedsPass(SyncRun(options), seed + variant * kSyncVariantStep);
      if (testing::Test::HasFailure()) return;
      missed = situation;
      std::erase_if(missed, [&](const std::string& mark) { return reached[mark] > 0; });
    }
    EXPECT_THAT(missed, IsEmpty()) << "seed " << seed << " no longer reaches its situation";
  }
}

TEST(SyncUniverse, ForgetsWithoutBringingAnythingBack) {
  ExpectSurvives({7, 29, 47, 62, 91, 30071}, {"hub.purged", "sync.change_too_late"});
  ExpectSurvives({49, 98, 120}, {"hub.purged", "sync.checkpoint_too_old"});
  ExpectSurvives({69, 129, 171, 207}, {"hub.purged", "hub.restored", "sync.absent_at_hub"});
}

TEST(SyncUniverse, RemovesWhatWasPurgedWhileItWasAway) {
  ExpectSurvives({42}, {"hub.purged", "sync.absent_at_hub"});
}

TEST(SyncUniverse, ADamagedStoreSaysSoAndLosesNothingThatTheHubHas) {
  ExpectSurvives({5, 18, 31, 83, 291}, {"edge.spoiled", "edge.replaced"});
}

TEST(SyncUniverse, CopiesAndStoresThatWentBackLoseNothing) {
  ExpectSurvives({34, 119, 221, 527}, {"edge.copied", "sync.rejoined"});
  ExpectSurvives({731}, {"edge.copied", "sync.change_too_late"});
  ExpectSurvives({1139}, {"edge.copied", "sync.change_too_late", "edge.too_deep_for_json"});
}

TEST(SyncUniverse, IgnoresAnswersFromBeforeItRejoined) {
  ExpectSurvives({374, 2363}, {"edge.copied", "sync.rejoined", "sync.stale_answer"});
}

TEST(SyncUniverse, WhatIsReadOrWrittenElsewhereIsDamageThatIsTold) {
  ExpectSurvives({84, 103, 20053}, {"disk.misdirected_read", "edge.replaced"});
}

TEST(SyncUniverse, BeginsAnewWithAHubThatIsRestoredAgainAndAgain) {
  ExpectSurvives({2, 9, 93, 275, 2326}, {"hub.restored", "sync.hub_history_broken"});
  ExpectSurvives({20190}, {"hub.restored", "sync.clock_repaired"});
}

TEST(SyncUniverse, IgnoresAnswersFromBeforeARestore) {
  ExpectSurvives({16, 30060, 30340}, {"hub.restored", "sync.stale_answer"});
}

TEST(SyncUniverse, RefillsAHubThatWasWipedOrKeptItsEpoch) {
  ExpectSurvives({21, 277}, {"hub.wiped", "sync.hub_history_broken"});
  ExpectSurvives({14}, {"hub.rolled_back", "sync.hub_history_broken"});
}

TEST(SyncUniverse, CarriesNamesOfOthersAndEndsWhatHasEnded) {
  ExpectSurvives({44, 45, 46}, {"edge.foreign_names_compared"});
  ExpectSurvives({50, 71, 99, 105}, {"edge.wrote_expired_document"});
}

TEST(SyncUniverse, SurvivesAManifestWithAHole) {
  ExpectSurvives({90}, {"edge.full_at_manifest_sync", "disk.no_space_at_sync"});
}

TEST(SyncUniverse, SurvivesOperatorMistakes) {
  ExpectSurvives({1, 3},
                 {"edge.wrong_scope_refused", "edge.clock_wrong", "edge.collection_dropped"},
                 {.operator_mistakes = true});
}
TEST(SyncUniverse, IsTheSameForTheSameSeed) { ExpectReplays(SyncRun(), 5); }

// The first failure that universes of a planted bug show.
std::string FirstFailure(mutant::Id id, uint64_t seeds, uint64_t first = 1, uint64_t step = 1) {
  return FirstVerdict(SyncRun(), id, seeds, first, step);
}

// The same for variants of one seed's situation, so that a change of the timing only costs runs.
std::string FirstFailureOfVariants(mutant::Id id, uint64_t seed) {
  return FirstFailure(id, 200 * kSyncVariantStep, seed, kSyncVariantStep);
}

TEST(SyncUniverse, FindsChangesThatAreDroppedOnceTheyAreProcessed) {
  EXPECT_THAT(FirstFailure(mutant::kM100DroppedWhenProcessed, 5), HasSubstr("went back"));
}
TEST(SyncUniverse, FindsChangesThatAreDroppedAtTheCheckpoint) {
  EXPECT_THAT(FirstFailure(mutant::kM101DroppedAtPageCheckpoint, 20, 7), HasSubstr("went back"));
}
TEST(SyncUniverse, FindsConflictsThatAreNotTold) {
  EXPECT_THAT(FirstFailure(mutant::kM64ConflictsNotPulled, 5), HasSubstr("heads"));
}
TEST(SyncUniverse, FindsChangesThatAreAppliedTwice) {
  EXPECT_THAT(FirstFailure(mutant::kM105PushAppliedTwice, 10), HasSubstr("applied twice"));
}
TEST(SyncUniverse, FindsAPushThatMovesTheCheckpoint) {
  EXPECT_THAT(FirstFailure(mutant::kM215PushMovesCheckpoint, 5), Not(IsEmpty()));
}
TEST(SyncUniverse, FindsDeletionsThatAreNotPulled) {
  EXPECT_THAT(FirstFailure(mutant::kM216DeletionsNotPulled, 5), Not(IsEmpty()));
}
TEST(SyncUniverse, FindsNamesThatStayAsOnTheWire) {
  EXPECT_THAT(FirstFailure(mutant::kM281NamesStayAsOnTheWire, 44, 44), HasSubstr("not as written"));
}
TEST(SyncUniverse, FindsWhatHasEndedAndStays) {
  EXPECT_THAT(FirstFailure(mutant::kM282EndedStaysInSync, 50, 50), HasSubstr("has ended"));
}
TEST(SyncUniverse, FindsAMendedClockThatRepeats) {
  EXPECT_THAT(FirstFailure(mutant::kM255MendedClockRepeats, 90, 60), HasSubstr("made once more"));
}

// (In every 13th universe disks hang before the power fails.)
TEST(SyncUniverse, FindsWhatTheHubIsToldBeforeItIsDurable) {
  EXPECT_THAT(FirstFailure(mutant::kM208ReportedBeforeDurable, 2000, 9, 13),
              HasSubstr("took it back"));
}
// (In these, a store is away for long again and again.)
TEST(SyncUniverse, FindsAComparisonThatARestartForgets) {
  EXPECT_THAT(FirstFailureOfVariants(mutant::kM63ComparingForgotten, 286), HasSubstr("converge"));
}
// (In every 7th a hub is restored often.)
TEST(SyncUniverse, FindsAPageOfBeforeTheHubWasRestored) {
  ExpectSeedsPass(SyncRun(), 345);
  EXPECT_THAT(FirstFailureOfVariants(mutant::kM202PageOfBefore, 345),
              AnyOf(HasSubstr("write is lost"), HasSubstr("believes the hub of restore")));
}
// (In every 17th stores are copied.)
TEST(SyncUniverse, FindsVerdictsOfOldNumbers) {
  EXPECT_THAT(FirstFailure(mutant::kM250VerdictsOutliveNumbers, 1200, 221, 17), Not(IsEmpty()));
}
TEST(SyncUniverse, FindsCopiesThatWriteAlike) {
  ExpectSeedsPass(SyncRun(), 323);
  EXPECT_THAT(FirstFailureOfVariants(mutant::kM220CopiesWriteAlike, 323),
              AnyOf(HasSubstr("is lost"), HasSubstr("the heads of")));
}
TEST(SyncUniverse, FindsWhatACopyPushesOnceMore) {
  EXPECT_THAT(FirstFailure(mutant::kM205AgainTakenForNew, 500, 17, 17), Not(IsEmpty()));
}
TEST(SyncUniverse, FindsAnOldChangeInASecondLife) {
  EXPECT_THAT(FirstFailure(mutant::kM200NewLifeTakesOldChanges, 40), HasSubstr("came back"));
}
// (Every third has a listener.)
TEST(SyncUniverse, FindsEventsThatResumeTooFar) {
  EXPECT_THAT(FirstFailure(mutant::kM206EventsResumeTooFar, 90, 9, 3), HasSubstr("the listener"));
}

TEST(SyncUniverse, FindsRevisionsThatArePushedAheadOfTheHub) {
  EXPECT_THAT(FirstFailure(mutant::kM419RestampRacesWithOldPush, 10),
              HasSubstr("ahead of the hub"));
}

constexpr uint64_t kWriterSeeds = 1'000'000;
sim::RunOptions WithWriters() { return SyncRun({.hub_writers = true}); }

TEST(SyncUniverse, ClientsOfTheJsonApiLoseAndDoubleNothing) {
  Reached all;
  for (const uint64_t offset : {0U, 2U, 7U}) {
    for (const auto& [mark, times] : ExpectSeedsPass(WithWriters(), kWriterSeeds + offset))
      all[mark] += times;
  }
  EXPECT_GT(all["hub.api_write"], 150u);
  EXPECT_GT(all["hub.api_write_replayed"], 15u);
}

TEST(SyncUniverse, AJumpOfAllHubClocksIsUndone) {
  for (uint64_t offset = 3; offset < 100; offset += 5) {
    if (ExpectSeedsPass(WithWriters(), kWriterSeeds + offset)["hub.time_set_back"] > 0) return;
  }
  FAIL() << "the hub's time never went back";
}

TEST(SyncUniverse, FindsBugsOfTheJsonApiAndOfSyncedIndexes) {
  const auto failure = [](mutant::Id id, uint64_t offset, uint64_t step = 1) {
    const uint64_t first = kWriterSeeds + offset;
    return FirstVerdict(WithWriters(), id, first + 30 * step, first, step);
  };
  const auto says_or_torn = [](const char* text) {
    return AnyOf(HasSubstr(text), HasSubstr("torn"));
  };
  EXPECT_THAT(failure(mutant::kM411RetryAppliedAgain, 1),
              AnyOf(HasSubstr("twice"), HasSubstr("doubled")));
  EXPECT_THAT(failure(mutant::kM412CommitNotAtomic, 2), says_or_torn("doubled"));
  EXPECT_THAT(failure(mutant::kM413PageSkipsADocument, 2), HasSubstr("of the 4 counters"));
  EXPECT_THAT(failure(mutant::kM416RevisionFromClockAlone, 1), HasSubstr("does not win"));
}

}  // namespace
}  // namespace lockstep::docs
