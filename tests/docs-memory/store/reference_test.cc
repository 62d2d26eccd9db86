// The store agrees with its reference model, and planted bugs do not.
#include <gtest/gtest.h>

#include "docs-memory/hub/mutants.h"
#include "docs-memory/store/mutants.h"
#include "framework/base/mutant_on.h"
#include "workloads/documents/reference/hub_universe.h"
#include "workloads/documents/reference/reference_universe.h"

namespace lockstep::docs::reference {
namespace {

TEST(DocsReference, SeedsPassAndReachTheirSituations) {
  std::map<std::string, uint64_t> reached;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    sim::RunResult result = RunReferenceUniverse(seed);
    ASSERT_FALSE(result.violation) << seed << ": " << result.violation->verdict;
    reached.merge(result.marks);
  }
  for (const char* mark :
       {"docs.unacknowledged_write_lost", "docs.sweep_awaited", "docs.unique_key_refused",
        "docs.index_failed", "docs.purged", "docs.rekeyed", "docs.missing_log_refused"})
    EXPECT_GT(reached[mark], 0u) << mark;
}

TEST(DocsReference, FindsPlantedBugsAndReplaysTheirTapes) {
  for (const mutant::Id bug : {mutant::kM80IndexEntryNotRemoved, mutant::kM120GoneWordStays,
                               mutant::kM217AfterIsBefore, mutant::kM401TransactionNotUndone}) {
    mutant::Plant(bug);
    sim::RunResult result;
    for (uint64_t seed = 1; seed <= 20 && !result.violation; ++seed)
      result = RunReferenceUniverse(seed);
    const sim::RunResult replayed = RunReferenceUniverse(result.seed, &result.tape);
    mutant::Plant(mutant::Id::kNone);
    EXPECT_TRUE(result.violation && replayed.violation);
    EXPECT_EQ(replayed.hash, result.hash);
  }
}

TEST(DocsReference, TheHubAgreesUnlessItHasABug) {
  for (const mutant::Id bug :
       {mutant::kM411RetryAppliedAgain, mutant::kM413PageSkipsADocument, mutant::Id::kNone}) {
    mutant::Plant(bug);
    const sim::RunResult result = RunHubUniverse(1);
    EXPECT_EQ(result.violation.has_value(), bug != mutant::Id::kNone);
    EXPECT_EQ(RunHubUniverse(1, &result.tape).hash, result.hash);
  }
}

}  // namespace
}  // namespace lockstep::docs::reference
