// Takeovers in simulated universes, and the bugs that these must find.
#include "workloads/documents/share_universe.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "docs-memory/share/mutants.h"
#include "docs-memory/store/mutants.h"
#include "framework/base/mutant_on.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

TEST(ShareUniverse, AppliesEachWriteOnceThroughTakeovers) {
  const char* const wanted = std::getenv("LOCKSTEP_SHARE_SEEDS");
  const uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 8;
  ShareReport all;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const ShareReport report = RunShareUniverse(seed);
    ASSERT_EQ(report.failure, "");
    all.hosts += report.hosts;
    all.counts.writes += report.counts.writes;
    all.counts.unknown += report.counts.unknown;
    all.counts.changes += report.counts.changes;
    all.counts.resumed += report.counts.resumed;
  }
  EXPECT_GT(all.hosts, 10 * seeds);
  EXPECT_GT(all.counts.writes, 100 * seeds);
  EXPECT_GT(all.counts.changes, 100 * seeds);
  EXPECT_GT(all.counts.resumed, seeds);
  EXPECT_GT(all.counts.unknown, 0u);
}

TEST(ShareUniverse, IsTheSameForTheSameSeed) {
  EXPECT_EQ(RunShareUniverse(3).hash, RunShareUniverse(3).hash);
}

std::string FirstFailureWith(mutant::Id bug) {
  mutant::Plant(bug);
  std::string failure;
  for (uint64_t seed = 1; seed <= 100 && failure.empty(); ++seed)
    failure = RunShareUniverse(seed).failure;
  mutant::Plant(mutant::Id{});
  return failure;
}

TEST(ShareUniverse, FindsARenumberedRetry) {
  EXPECT_THAT(FirstFailureWith(mutant::kM382RetryRenumbered), HasSubstr("too high"));
}
TEST(ShareUniverse, FindsWritesThatShareAReceipt) {
  EXPECT_THAT(FirstFailureWith(mutant::kM385OneReceiptSlot), HasSubstr("E_OUTCOME_UNKNOWN"));
}

}  // namespace

}  // namespace lockstep::docs
