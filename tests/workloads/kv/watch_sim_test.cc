// Watches, leases and API servers in simulated clusters, and whether bugs of theirs are found
// there.
#include <gtest/gtest.h>

#include "framework/base/mutant_on.h"
#include "framework/edge/mutants.h"
#include "framework/replica/mutants.h"
#include "kv/api/mutants.h"
#include "kv/state/mutants.h"
#include "sim/cluster/sim_test.h"
#include "sim/profile_text.h"
#include "workloads/cluster/mixed/mixed_workload.h"

namespace lockstep::kv {
namespace {

// Plants the bug at the start of every universe; they run in this process.
template <mixed::Preset kPreset = mixed::Preset::kWatches>
sim::RunOptions Universes(mutant::Id planted = mutant::Id::kNone) {
  return sim::ShortUniverses([planted](sim::World& world) {
    mutant::Plant(planted);
    return mixed::MakePreset<kPreset>(world);
  });
}

SIM_TEST(WatchSim, WatchesTellWhatHappened, 20, Universes())

// For whoever has changed something: --gtest_also_run_disabled_tests.
SIM_TEST(WatchSim, DISABLED_InManyUniverses, 1000, Universes())

SIM_TEST_FINDS(WatchSim, NoticesALostTombstone, 100, "model: watch",
               Universes(mutant::kM313TombstoneLostToWatches))
SIM_TEST_FINDS(WatchSim, NoticesStreamsThatCountForEver, 50, "watch: room",
               Universes(mutant::kM365EndedStreamCounts))

SIM_TEST(KubeSim, CachesEqualTheStore, 20, Universes<mixed::Preset::kKubernetes>())

SIM_TEST(LeaseSim, LeasesLastTheirTtl, 10, Universes<mixed::Preset::kLeases>())

// A new leader's grace period keeps the leases alive, so this bug shows as a wrong TTL.
SIM_TEST_FINDS(LeaseSim, NoticesTimeThatCountsTwice, 100, "model: answer",
               Universes<mixed::Preset::kLeases>(mutant::kM301LeaderCountsTwice))
SIM_TEST_FINDS(LeaseSim, NoticesKeysThatGoSeparately, 20, "model: apply",
               Universes<mixed::Preset::kLeases>(mutant::kM303LeaseEndsInPieces))

// With slow disks and no outages, the leader always has uncommitted requests.
sim::RunOptions Overloaded(sim::RunOptions options) {
  options.profile =
      sim::ParseProfile("test", "base calm\noverload 100% 1 1 1\nsync_ns 100% 10ms 10ms 10ms")
          .value();
  return options;
}
SIM_TEST_FINDS(LeaseSim, NoticesTicksThatAreCrowdedOut, 80, "lease: not late",
               Overloaded(Universes<mixed::Preset::kLeases>(mutant::kM482UpkeepCrowdedOut)))

}  // namespace
}  // namespace lockstep::kv
