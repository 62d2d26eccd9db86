// A store in universes whose power fails, and bugs that these must find.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "docs-memory/crypto/mutants.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/vector/mutants.h"
#include "framework/log/mutants.h"
#include "framework/store/mutants.h"
#include "tests/docs-memory/seeds.h"

namespace lockstep::docs {
namespace {

using testing::AnyOf;
using testing::HasSubstr;

TEST(DocsUniverse, KeepsWhatItAcknowledged) {
  Reached reached = ExpectSeedsPass(StoreRun(), 1, 25);
  EXPECT_GT(reached["docs.snapshot_named"], 25u);
  EXPECT_GT(reached["docs.written"], 1000u);
  EXPECT_GT(reached["docs.compared"], 500u);
}

TEST(DocsUniverse, IsTheSameForTheSameSeed) { ExpectReplays(StoreRun(), 5); }

TEST(DocsUniverse, FindsIndexEntriesThatStay) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM80IndexEntryNotRemoved, 10),
              AnyOf(HasSubstr("a query of"), HasSubstr("index ")));
}
TEST(DocsUniverse, FindsWordsThatStay) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM120GoneWordStays, 10),
              AnyOf(HasSubstr("index words_text: "), HasSubstr("index of words")));
}
TEST(DocsUniverse, FindsNoncesThatAreUsedAgain) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM121NonceUsedTwice, 20), HasSubstr("nonce"));
}
TEST(DocsUniverse, FindsFilesThatAreNotSealed) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM122SmallFilesInClear, 20),
              HasSubstr("can be read in"));
}
TEST(DocsUniverse, FindsAKeyThatIsForgottenTooEarly) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM123OldKeyDroppedEarly, 20),
              HasSubstr("is not known"));
}
TEST(DocsUniverse, FindsAnOplogOutsideOfTheBatch) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM81OplogOutsideBatch, 50), HasSubstr("has no row"));
}
TEST(DocsUniverse, FindsHistoryThatGoesTooEarly) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM195YoungVersionsGo, 20),
              HasSubstr("begins too late"));
}
TEST(DocsUniverse, FindsALogThatIsCutBeforeTheFlush) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM197LogCutBeforeFlush, 10),
              HasSubstr("files were lost"));
}
TEST(DocsUniverse, FindsRevisionsThatGoBack) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM82RevisionsForgotten, 50),
              HasSubstr("does not rise"));
}
TEST(DocsUniverse, FindsADocumentThatComesBackAsItWas) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM217AfterIsBefore, 5), HasSubstr("came back as"));
}
TEST(DocsUniverse, FindsAcknowledgementsBeforeTheSync) {
  EXPECT_THAT(FirstVerdict(StoreRun(), mutant::kM83AcknowledgedBeforeSync, 50),
              AnyOf(HasSubstr("was durable as"), HasSubstr("states that may be")));
}

TEST(DocsUniverse, TransactionsAreSerializableAndVectorIndexesFollowTheRows) {
  for (const auto& run : {TransactionRun(), VectorRun()}) {
    EXPECT_GT(ExpectSeedsPass(run, 1, 8)["docs.compared"], 500u);
    ExpectReplays(run, 5);
  }
}
TEST(DocsUniverse, ReusedNamesAndOperatorMistakesLoseNothing) {
  uint64_t reused = 0;
  for (const auto run : {NamesRun, TransactionRun, VectorRun}) {
    for (uint64_t seed = 1; seed <= 4; ++seed) {
      Reached reached = ExpectSeedsPass(run(/*operator_mistakes=*/true), seed);
      EXPECT_GT(reached["docs.operator_mistake"], 0u);
      reused += reached["docs.name_reused"];
    }
  }
  EXPECT_GT(reused, 100u);
}
// In these, a restored graph has a node whose neighbours were deleted.
TEST(DocsUniverse, VectorsStayReachableAfterALoad) {
  for (const uint64_t seed : {21u, 31u}) ExpectSeedsPass(VectorRun(), seed);
}
TEST(DocsUniverse, FindsTransactionsThatAreNotIsolatedOrNotAtomic) {
  EXPECT_THAT(FirstVerdict(TransactionRun(), mutant::kM400AbsenceNotChecked, 5),
              HasSubstr("stale read"));
  EXPECT_THAT(FirstVerdict(TransactionRun(), mutant::kM401TransactionNotUndone, 5),
              HasSubstr("was refused"));
}
TEST(DocsUniverse, FindsVectorIndexesThatMissDocuments) {
  EXPECT_THAT(FirstVerdict(VectorRun(), mutant::kM404SavedGraphTrusted, 5),
              HasSubstr("an exact search finds"));
}

}  // namespace
}  // namespace lockstep::docs
