// Agent memory in simulated universes, and the planted bugs that they must find.
#include "workloads/documents/memory_universe.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "docs-memory/memory/mutants.h"
#include "framework/base/mutant_on.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

TEST(MemoryUniverse, StoresAgreeAndLinksStayWhole) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    const MemoryUniverseReport report = RunMemoryUniverse(seed);
    ASSERT_EQ(report.failure, "") << "seed " << seed;
    EXPECT_GT(report.acknowledged, 10U);
    EXPECT_GT(report.power_losses, 2U);
    EXPECT_THAT(report.answers, HasSubstr("may contradict"));
  }
}

// For hunts: --gtest_also_run_disabled_tests.
TEST(MemoryUniverse, DISABLED_ManySeeds) {
  for (uint64_t seed = 4; seed <= 100; ++seed)
    EXPECT_EQ(RunMemoryUniverse(seed).failure, "") << "seed " << seed;
}

TEST(MemoryUniverse, FindsEveryPlantedBug) {
  const std::pair<mutant::Id, const char*> bugs[] = {
      {mutant::kM390LinksWrittenApart, "a link dangles"},
      {mutant::kM391TiesByArrival, "answer differently"},
      {mutant::kM392OneUseCounter, "uses are counted"},
      {mutant::kM394NearIgnoresScope, "out of scope"},
      {mutant::kM395ConcurrentNotCompared, "not linked"},
  };
  for (const auto& [bug, verdict] : bugs) {
    mutant::Plant(bug);
    std::string failure;
    for (uint64_t seed = 1; seed <= 40 && failure.empty(); ++seed)
      failure = RunMemoryUniverse(seed).failure;
    mutant::Plant(mutant::Id::kNone);
    EXPECT_THAT(failure, HasSubstr(verdict)) << "M" << static_cast<int>(bug);
  }
}

}  // namespace

}  // namespace lockstep::docs
