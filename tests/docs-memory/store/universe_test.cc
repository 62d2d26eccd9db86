// A store in universes whose power fails, and bugs that these must find.
#include "workloads/documents/universe.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "docs-memory/crypto/mutants.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/vector/mutants.h"
#include "framework/base/mutant_on.h"
#include "framework/log/mutants.h"
#include "framework/store/mutants.h"
#include "workloads/documents/names_universe.h"
#include "workloads/documents/transaction_universe.h"
#include "workloads/documents/vector_universe.h"

namespace lockstep::docs {
namespace {

using testing::AnyOf;
using testing::HasSubstr;

TEST(DocsUniverse, KeepsWhatItAcknowledged) {
  uint64_t writes = 0;
  uint64_t checks = 0;
  uint64_t snapshots = 0;
  for (uint64_t seed = 1; seed <= 25; ++seed) {
    const UniverseReport report = RunUniverse({.seed = seed});
    ASSERT_EQ(report.failure, "");
    writes += report.writes;
    checks += report.checks;
    snapshots += report.snapshots;
  }
  EXPECT_GT(snapshots, 25u);
  EXPECT_GT(writes, 1000u);
  EXPECT_GT(checks, 500u);
}

TEST(DocsUniverse, IsTheSameForTheSameSeed) {
  EXPECT_EQ(RunUniverse({.seed = 5}).hash, RunUniverse({.seed = 5}).hash);
}

// The first failure that universes of a planted bug show.
std::string FirstFailure(mutant::Id id, uint64_t seeds,
                         UniverseReport (*run)(const UniverseOptions&) = RunUniverse) {
  mutant::Plant(id);
  std::string failure;
  for (uint64_t seed = 1; seed <= seeds && failure.empty(); ++seed) {
    failure = run({.seed = seed}).failure;
  }
  mutant::Plant(mutant::Id::kNone);
  return failure;
}

TEST(DocsUniverse, FindsIndexEntriesThatStay) {
  EXPECT_THAT(FirstFailure(mutant::kM80IndexEntryNotRemoved, 10),
              AnyOf(HasSubstr("a query of"), HasSubstr("index ")));
}
TEST(DocsUniverse, FindsWordsThatStay) {
  EXPECT_THAT(FirstFailure(mutant::kM120GoneWordStays, 10),
              AnyOf(HasSubstr("index words_text: "), HasSubstr("index of words")));
}
TEST(DocsUniverse, FindsNoncesThatAreUsedAgain) {
  EXPECT_THAT(FirstFailure(mutant::kM121NonceUsedTwice, 20), HasSubstr("nonce"));
}
TEST(DocsUniverse, FindsFilesThatAreNotSealed) {
  EXPECT_THAT(FirstFailure(mutant::kM122SmallFilesInClear, 20), HasSubstr("can be read in"));
}
TEST(DocsUniverse, FindsAKeyThatIsForgottenTooEarly) {
  EXPECT_THAT(FirstFailure(mutant::kM123OldKeyDroppedEarly, 20), HasSubstr("is not known"));
}
TEST(DocsUniverse, FindsAnOplogOutsideOfTheBatch) {
  EXPECT_THAT(FirstFailure(mutant::kM81OplogOutsideBatch, 50), HasSubstr("has no row"));
}
TEST(DocsUniverse, FindsHistoryThatGoesTooEarly) {
  EXPECT_THAT(FirstFailure(mutant::kM195YoungVersionsGo, 20), HasSubstr("begins too late"));
}
TEST(DocsUniverse, FindsALogThatIsCutBeforeTheFlush) {
  EXPECT_THAT(FirstFailure(mutant::kM197LogCutBeforeFlush, 10), HasSubstr("files were lost"));
}
TEST(DocsUniverse, FindsRevisionsThatGoBack) {
  EXPECT_THAT(FirstFailure(mutant::kM82RevisionsForgotten, 50), HasSubstr("does not rise"));
}
TEST(DocsUniverse, FindsADocumentThatComesBackAsItWas) {
  EXPECT_THAT(FirstFailure(mutant::kM217AfterIsBefore, 5), HasSubstr("came back as"));
}
TEST(DocsUniverse, FindsAcknowledgementsBeforeTheSync) {
  EXPECT_THAT(FirstFailure(mutant::kM83AcknowledgedBeforeSync, 50),
              AnyOf(HasSubstr("was durable as"), HasSubstr("states that may be")));
}

TEST(DocsUniverse, TransactionsAreSerializableAndVectorIndexesFollowTheRows) {
  for (const auto run : {RunTransactionUniverse, RunVectorUniverse}) {
    uint64_t checks = 0;
    for (uint64_t seed = 1; seed <= 8; ++seed) {
      const UniverseReport report = run({.seed = seed});
      ASSERT_EQ(report.failure, "");
      checks += report.checks;
    }
    EXPECT_GT(checks, 500u);
    EXPECT_EQ(run({.seed = 5}).hash, run({.seed = 5}).hash);
  }
}
TEST(DocsUniverse, ReusedNamesAndOperatorMistakesLoseNothing) {
  uint64_t reused = 0;
  for (const auto run : {RunNamesUniverse, RunTransactionUniverse, RunVectorUniverse}) {
    for (uint64_t seed = 1; seed <= 4; ++seed) {
      const UniverseReport report = run({.seed = seed, .operator_mistakes = true});
      ASSERT_EQ(report.failure, "");
      EXPECT_GT(report.mistakes, 0u);
      reused += report.reused;
    }
  }
  EXPECT_GT(reused, 100u);
}
// In these, a restored graph has a node whose neighbours were deleted.
TEST(DocsUniverse, VectorsStayReachableAfterALoad) {
  for (const uint64_t seed : {21u, 31u}) EXPECT_EQ(RunVectorUniverse({.seed = seed}).failure, "");
}
TEST(DocsUniverse, FindsTransactionsThatAreNotIsolatedOrNotAtomic) {
  EXPECT_THAT(FirstFailure(mutant::kM400AbsenceNotChecked, 5, RunTransactionUniverse),
              HasSubstr("stale read"));
  EXPECT_THAT(FirstFailure(mutant::kM401TransactionNotUndone, 5, RunTransactionUniverse),
              HasSubstr("was refused"));
}
TEST(DocsUniverse, FindsVectorIndexesThatMissDocuments) {
  EXPECT_THAT(FirstFailure(mutant::kM404SavedGraphTrusted, 5, RunVectorUniverse),
              HasSubstr("an exact search finds"));
}

}  // namespace
}  // namespace lockstep::docs
