// Members of simulated clusters that compare their keys.
#include "workloads/kv/keys_comparison.h"

#include <gtest/gtest.h>

#include <memory>

#include "framework/base/mutant_on.h"
#include "kv/state/mutants.h"
#include "sim/cluster/sim_test.h"
#include "workloads/kv/kv_sim_workload.h"

namespace lockstep::kv {
namespace {

sim::RunOptions ComparingUniverses(mutant::Id planted = mutant::Id::kNone) {
  mutant::Plant(planted);
  return sim::ShortUniverses([](sim::World& world) {
    KvSimWorkload::Options options;
    options.compares_keys = true;
    return std::make_unique<KvSimWorkload>(world, options);
  });
}

// Also that one member's other value is found, and where.
SIM_TEST(KeysComparison, SaysWhatIsTrue, 30, ComparingUniverses())

SIM_TEST_FINDS(KeysComparison, NoticesAFalseAlarm, 20, "comparison of keys",
               ComparingUniverses(mutant::kM360HashesThePresent))
SIM_TEST_FINDS(KeysComparison, NoticesWhatNobodySays, 20, "comparison of keys",
               ComparingUniverses(mutant::kM361ValuesNotHashed))

}  // namespace
}  // namespace lockstep::kv
