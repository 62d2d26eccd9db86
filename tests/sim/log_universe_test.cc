#include "workloads/log/log_universe.h"

#include <gtest/gtest.h>

#include <cstdio>
#include <string>

#include "framework/base/mutant_on.h"
#include "framework/log/mutants.h"

namespace lockstep::sim {
namespace {

constexpr uint64_t kSeedsPerCase = 25;
constexpr uint64_t kCases = 20;

class LogUniverses : public testing::TestWithParam<uint64_t> {};

// --gtest_random_seed=N runs other seeds, for N from 1 to 99999.
TEST_P(LogUniverses, KeepTheirPromises) {
  const auto round = static_cast<uint64_t>(GTEST_FLAG_GET(random_seed));
  const uint64_t first = (round * kCases + GetParam()) * kSeedsPerCase + 1;
  for (uint64_t seed = first; seed < first + kSeedsPerCase; ++seed) {
    ASSERT_EQ(RunLogUniverse(seed).violation, "") << "seed " << seed;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, LogUniverses, testing::Range(uint64_t{0}, kCases));

TEST(LogUniverse, ReachesWhatItIsFor) {
  LogUniverseResult all;
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    const LogUniverseResult one = RunLogUniverse(seed);
    all.recoveries += one.recoveries;
    all.repairs += one.repairs;
    all.rewrites += one.rewrites;
    all.reads += one.reads;
  }
  EXPECT_GT(all.recoveries, 250U);
  EXPECT_GT(all.repairs, 0U);
  EXPECT_GT(all.rewrites, 0U);
  EXPECT_GT(all.reads, 0U);
}

TEST(LogUniverse, FindsPlantedBugs) {
  for (const mutant::Id bug : {mutant::kM22DamageTakenForTornTail, mutant::kM23SyncFailureRetried,
                               mutant::kM24SegmentDirectoryNotSynced,
                               mutant::kM97NoSpaceAcknowledged, mutant::kM271WrittenAgainInPlace}) {
    mutant::Plant(bug);
    uint64_t seed = 1;
    while (seed <= 500 && RunLogUniverse(seed).violation.empty()) ++seed;
    mutant::Plant(mutant::Id::kNone);
    EXPECT_LE(seed, 500U) << "M" << static_cast<int>(bug);
    std::printf("M%d: seed %s\n", static_cast<int>(bug), std::to_string(seed).c_str());
  }
}

}  // namespace
}  // namespace lockstep::sim
