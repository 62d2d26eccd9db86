// Watches in simulated clusters, and whether bugs of theirs are found there.
#include <gtest/gtest.h>

#include "framework/base/mutant_on.h"
#include "framework/edge/mutants.h"
#include "kv/api/mutants.h"
#include "kv/state/mutants.h"
#include "sim/cluster/sim_test.h"
#include "sim/profile_text.h"
#include "workloads/kv/watch_sim_workload.h"

namespace lockstep::kv {
namespace {

// Plants the bug at the start of every universe; they run in this process.
sim::RunOptions Universes(mutant::Id planted = mutant::Id::kNone) {
  return sim::ShortUniverses([planted, make = WatchSimWorkload::Factory({})](sim::World& world) {
    mutant::Plant(planted);
    return make(world);
  });
}

SIM_TEST(WatchSim, WatchesTellWhatHappened, 20, Universes())

// For whoever has changed something: --gtest_also_run_disabled_tests.
SIM_TEST(WatchSim, DISABLED_InManyUniverses, 1000, Universes())

// A lost event breaks several promises of a watch, and a universe ends at the first one. So other
// oracles of watches may come before the one that is asked for.
bool IsFoundBy(const std::string& oracle, uint64_t seeds, const sim::RunOptions& options) {
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const sim::RunResult result = sim::RunSeed(seed, options);
    if (!result.violation) continue;
    if (result.violation->oracle == oracle) return true;
    EXPECT_TRUE(result.violation->oracle.starts_with("watch: ")) << result.violation->verdict;
  }
  return false;
}

TEST(WatchSim, NoticesALostTombstone) {
  EXPECT_TRUE(IsFoundBy("watch: resumable", 100, Universes(mutant::kM313TombstoneLostToWatches)));
}
SIM_TEST_FINDS(WatchSim, NoticesStreamsThatCountForEver, 50, "watch: room",
               Universes(mutant::kM365EndedStreamCounts))

}  // namespace
}  // namespace lockstep::kv
