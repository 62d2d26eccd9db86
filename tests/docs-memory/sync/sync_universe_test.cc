// Synced stores and their hub in universes, and bugs that these must find.
#include "docs-memory/testing/sync_universe.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "docs-memory/hub/mutants.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/sync/mutants.h"
#include "framework/base/mutant_on.h"
#include "framework/store/mutants.h"

namespace lockstep::docs {
namespace {

using testing::AnyOf;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

TEST(SyncUniverse, ConvergesAndLosesNothing) {
  SyncUniverseReport all;
  for (uint64_t seed = 1; seed <= 9; ++seed) {
    const SyncUniverseReport report = RunSyncUniverse({.seed = seed});
    ASSERT_EQ(report.failure, "");
    all.acknowledged += report.acknowledged;
    all.conflicts += report.conflicts;
    all.power_losses += report.power_losses;
  }
  EXPECT_GT(all.acknowledged, 400u);
  EXPECT_GT(all.conflicts, 5u);
  EXPECT_GT(all.power_losses, 5u);
}

// Universes that once found something: what was purged came back or was lost, or there was no rest.
TEST(SyncUniverse, ForgetsWithoutBringingAnythingBack) {
  SyncUniverseReport all;
  for (const uint64_t seed : {7, 29, 42, 47, 49, 62, 69, 91, 98, 120, 129, 171, 207, 277, 30071}) {
    const SyncUniverseReport report = RunSyncUniverse({.seed = seed});
    EXPECT_EQ(report.failure, "");
    all.purged += report.purged;
  }
  EXPECT_GT(all.purged, 20u);
}

// Disks of stores go bad in these: the hub is where everything comes back from.
TEST(SyncUniverse, ADamagedStoreSaysSoAndLosesNothingThatTheHubHas) {
  SyncUniverseReport all;
  for (const uint64_t seed : {5, 18, 31, 83, 291}) {
    const SyncUniverseReport report = RunSyncUniverse({.seed = seed});
    EXPECT_EQ(report.failure, "");
    all.spoiled += report.spoiled;
    all.replaced += report.replaced;
  }
  EXPECT_GT(all.spoiled, 20u);
  EXPECT_GT(all.replaced, 10u);
}

// In these, what was acknowledged was once lost or came back: what the hub said of a copy's
// changes, or of old numbers, was taken for said of others, copies made revisions that were the
// same, and the hub took what it had forgotten for new.
TEST(SyncUniverse, CopiesAndStoresThatWentBackLoseNothing) {
  uint64_t copied = 0;
  for (const uint64_t seed : {34, 119, 221, 374, 527, 731, 1139, 2363}) {
    const SyncUniverseReport report = RunSyncUniverse({.seed = seed});
    EXPECT_EQ(report.failure, "");
    copied += report.copied;
  }
  EXPECT_GT(copied, 10u);
}

TEST(SyncUniverse, WhatIsReadOrWrittenElsewhereIsDamageThatIsTold) {
  uint64_t replaced = 0;
  for (const uint64_t seed : {84, 103, 20053}) {
    const SyncUniverseReport report = RunSyncUniverse({.seed = seed});
    EXPECT_EQ(report.failure, "");
    replaced += report.replaced;
  }
  EXPECT_GT(replaced, 5u);
}

TEST(SyncUniverse, BeginsAnewWithAHubThatIsRestoredAgainAndAgain) {
  uint64_t restored = 0;
  for (const uint64_t seed : {2, 9, 16, 93, 275, 2326, 20190, 30060, 30340}) {
    const SyncUniverseReport report = RunSyncUniverse({.seed = seed});
    EXPECT_EQ(report.failure, "");
    restored += report.restored;
  }
  EXPECT_GT(restored, 8u);
}

TEST(SyncUniverse, RefillsAHubThatWasWipedOrKeptItsEpoch) {
  const SyncUniverseReport wiped = RunSyncUniverse({.seed = 21});
  EXPECT_EQ(wiped.failure, "");
  EXPECT_GT(wiped.wiped, 0u);
  const SyncUniverseReport rolled_back = RunSyncUniverse({.seed = 14});
  EXPECT_EQ(rolled_back.failure, "");
  EXPECT_GT(rolled_back.rolled_back, 0u);
}

// In every 8th universe documents have names that protocol 1 does not know, in every 12th some end
// by an index.
TEST(SyncUniverse, CarriesNamesOfOthersAndEndsWhatHasEnded) {
  for (const uint64_t seed : {44, 45, 46, 50, 71, 99, 105})
    EXPECT_EQ(RunSyncUniverse({.seed = seed}).failure, "");
}

TEST(SyncUniverse, IsTheSameForTheSameSeed) {
  EXPECT_EQ(RunSyncUniverse({.seed = 5}).hash, RunSyncUniverse({.seed = 5}).hash);
}

// The first failure that universes of a planted bug show.
std::string FirstFailure(mutant::Id id, uint64_t seeds, uint64_t first = 1, uint64_t step = 1) {
  mutant::Plant(id);
  std::string failure;
  for (uint64_t seed = first; seed <= seeds && failure.empty(); seed += step) {
    failure = RunSyncUniverse({.seed = seed}).failure;
  }
  mutant::Plant(mutant::Id::kNone);
  return failure;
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

// (In every 43rd universe the system drops what it finds no space for of a manifest.)
TEST(SyncUniverse, SurvivesAManifestWithAHole) {
  EXPECT_EQ(RunSyncUniverse({.seed = 90}).failure, "");
}

// (In every 13th universe disks hang before the power fails.)
TEST(SyncUniverse, FindsWhatTheHubIsToldBeforeItIsDurable) {
  EXPECT_THAT(FirstFailure(mutant::kM208ReportedBeforeDurable, 200, 9, 13),
              HasSubstr("took it back"));
}
// (In these, a store is away for long again and again.)
TEST(SyncUniverse, FindsAComparisonThatARestartForgets) {
  EXPECT_THAT(FirstFailure(mutant::kM63ComparingForgotten, 286, 286), HasSubstr("converge"));
}
// (In every 7th a hub is restored often.)
TEST(SyncUniverse, FindsAPageOfBeforeTheHubWasRestored) {
  EXPECT_EQ(RunSyncUniverse({.seed = 345}).failure, "");
  EXPECT_THAT(FirstFailure(mutant::kM202PageOfBefore, 345, 345), HasSubstr("write is lost"));
}
// (In every 17th stores are copied.)
TEST(SyncUniverse, FindsVerdictsOfOldNumbers) {
  EXPECT_THAT(FirstFailure(mutant::kM250VerdictsOutliveNumbers, 1200, 221, 17), Not(IsEmpty()));
}
TEST(SyncUniverse, FindsCopiesThatWriteAlike) {
  EXPECT_THAT(FirstFailure(mutant::kM220CopiesWriteAlike, 323, 323), HasSubstr("is lost"));
}
TEST(SyncUniverse, FindsWhatACopyPushesOnceMore) {
  EXPECT_THAT(FirstFailure(mutant::kM205AgainTakenForNew, 500, 17, 17), Not(IsEmpty()));
}
TEST(SyncUniverse, FindsAnOldChangeInASecondLife) {
  EXPECT_THAT(FirstFailure(mutant::kM200NewLifeTakesOldChanges, 40), HasSubstr("came back"));
}
TEST(SyncUniverse, FindsEventsThatResumeTooFar) {
  EXPECT_THAT(FirstFailure(mutant::kM206EventsResumeTooFar, 30, 12), HasSubstr("listens"));
}

TEST(SyncUniverse, FindsRevisionsThatArePushedAheadOfTheHub) {
  EXPECT_THAT(FirstFailure(mutant::kM419RestampRacesWithOldPush, 10),
              HasSubstr("ahead of the hub"));
}

TEST(SyncUniverse, ClientsOfTheJsonApiLoseAndDoubleNothing) {
  SyncUniverseReport all;
  for (const uint64_t offset : {0, 2, 7}) {
    const SyncUniverseReport report = RunSyncUniverse({.seed = kFirstSeedWithHubWriters + offset});
    EXPECT_EQ(report.failure, "");
    all.hub_writes += report.hub_writes;
    all.hub_replays += report.hub_replays;
  }
  EXPECT_GT(all.hub_writes, 150u);
  EXPECT_GT(all.hub_replays, 15u);
}

TEST(SyncUniverse, FindsBugsOfTheJsonApiAndOfSyncedIndexes) {
  const auto failure = [](mutant::Id id, uint64_t offset, uint64_t step = 1) {
    const uint64_t first = kFirstSeedWithHubWriters + offset;
    return FirstFailure(id, first + 30 * step, first, step);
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
