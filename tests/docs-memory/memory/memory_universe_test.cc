// Agent memory in simulated universes, and the planted bugs that they must find.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "docs-memory/memory/mutants.h"
#include "tests/docs-memory/seeds.h"

namespace lockstep::docs {
namespace {

using testing::HasSubstr;

TEST(MemoryUniverse, StoresAgreeAndLinksStayWhole) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    Reached reached = ExpectSeedsPass(MemoryRun(), seed);
    EXPECT_GT(reached["docs.written"], 10U);
    EXPECT_GT(reached["node.power_loss"], 2U);
    EXPECT_GT(reached["memory.contradiction_told"], 0U);
    EXPECT_GT(reached["memory.past_fact_asked"], 0U);
  }
}

TEST(MemoryUniverse, TheStoredIndexEqualsAFreshOne) {
  uint64_t compared = 0;
  for (uint64_t seed = 1; seed <= 4; ++seed)
    compared += ExpectSeedsPass(MemoryIndexRun(), seed)["memory.stored_index_compared"];
  EXPECT_GT(compared, 20U);
}

TEST(MemoryUniverse, TheStoredIndexOutlivesItsSecret) {
  uint64_t kept = 0;
  for (uint64_t seed = 1; seed <= 30 && kept == 0; ++seed)
    kept = ExpectSeedsPass(MemoryIndexRun(), seed)["memory.index_outlived_secret"];
  EXPECT_GT(kept, 0U);
}

TEST(MemoryUniverse, ReplaysItsTape) { ExpectReplays(MemoryRun(), 4); }

TEST(MemoryUniverse, FindsEveryPlantedBug) {
  const std::pair<mutant::Id, const char*> bugs[] = {
      {mutant::kM390LinksWrittenApart, "a link dangles"},
      {mutant::kM391TiesByArrival, "answer differently"},
      {mutant::kM392OneUseCounter, "uses are counted"},
      {mutant::kM394NearIgnoresScope, "out of scope"},
      {mutant::kM395ConcurrentNotCompared, "not linked"},
  };
  for (const auto& [bug, verdict] : bugs) {
    EXPECT_THAT(FirstVerdict(MemoryRun(), bug, 40), HasSubstr(verdict))
        << "M" << static_cast<int>(bug);
  }
}

}  // namespace

}  // namespace lockstep::docs
