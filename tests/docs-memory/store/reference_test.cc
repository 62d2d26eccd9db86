// The store agrees with its reference model, and planted bugs do not.
#include <gtest/gtest.h>

#include "docs-memory/hub/mutants.h"
#include "docs-memory/store/mutants.h"
#include "tests/docs-memory/seeds.h"

namespace lockstep::docs::reference {
namespace {

TEST(DocsReference, SeedsPassAndReachTheirSituations) {
  Reached reached = ExpectSeedsPass(StoreModelRun(), 1, 10);
  for (const char* mark :
       {"docs.unacknowledged_write_lost", "docs.sweep_awaited", "docs.unique_key_refused",
        "docs.index_failed", "docs.purged", "docs.rekeyed", "docs.missing_log_refused"})
    EXPECT_GT(reached[mark], 0u) << mark;
}

TEST(DocsReference, FindsPlantedBugsAndReplaysTheirTapes) {
  for (const mutant::Id bug : {mutant::kM80IndexEntryNotRemoved, mutant::kM120GoneWordStays,
                               mutant::kM217AfterIsBefore, mutant::kM401TransactionNotUndone}) {
    mutant::Plant(bug);
    const sim::RunResult result = RunUntilFailure(StoreModelRun(), 20);
    const sim::RunResult replayed = sim::RunSeed(result.seed, StoreModelRun(), &result.tape);
    mutant::Plant(mutant::Id::kNone);
    EXPECT_TRUE(result.violation && replayed.violation);
    EXPECT_EQ(replayed.hash, result.hash);
  }
}

TEST(DocsReference, TheHubAgreesUnlessItHasABug) {
  for (const mutant::Id bug :
       {mutant::kM411RetryAppliedAgain, mutant::kM413PageSkipsADocument, mutant::Id::kNone}) {
    mutant::Plant(bug);
    const sim::RunResult result = sim::RunSeed(1, HubModelRun());
    EXPECT_EQ(result.violation.has_value(), bug != mutant::Id::kNone);
    EXPECT_EQ(sim::RunSeed(1, HubModelRun(), &result.tape).hash, result.hash);
  }
}

}  // namespace
}  // namespace lockstep::docs::reference
