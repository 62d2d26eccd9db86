// Takeovers in simulated universes, and the bugs that these must find.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "docs-memory/share/mutants.h"
#include "docs-memory/store/mutants.h"
#include "tests/docs-memory/seeds.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

TEST(ShareUniverse, AppliesEachWriteOnceThroughTakeovers) {
  const char* const wanted = std::getenv("LOCKSTEP_SHARE_SEEDS");
  const uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 8;
  Reached all = ExpectSeedsPass(ShareRun(), 1, seeds);
  EXPECT_GT(all["share.lock_taken"], 10 * seeds);
  EXPECT_GT(all["docs.written"], 100 * seeds);
  EXPECT_GT(all["share.change_watched"], 100 * seeds);
  EXPECT_GT(all["share.cursor_resumed"], seeds);
  EXPECT_GT(all["share.outcome_unknown"], 0u);
}

TEST(ShareUniverse, IsTheSameForTheSameSeed) { ExpectReplays(ShareRun(), 3); }

TEST(ShareUniverse, FindsARenumberedRetry) {
  EXPECT_THAT(FirstVerdict(ShareRun(), mutant::kM382RetryRenumbered, 100), HasSubstr("too high"));
}
TEST(ShareUniverse, FindsWritesThatShareAReceipt) {
  EXPECT_THAT(FirstVerdict(ShareRun(), mutant::kM385OneReceiptSlot, 100),
              HasSubstr("E_OUTCOME_UNKNOWN"));
}

}  // namespace

}  // namespace lockstep::docs
