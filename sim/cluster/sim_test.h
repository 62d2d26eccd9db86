// SIM_TEST: a service in simulated clusters, as one GoogleTest. For services of other repositories,
// too; docs/simulate-your-service.md shows one.
#ifndef LOCKSTEP_SIM_CLUSTER_SIM_TEST_H_
#define LOCKSTEP_SIM_CLUSTER_SIM_TEST_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "sim/cluster/run.h"

namespace lockstep::sim {

// Universes of 15 simulated seconds with the default faults, on the storage engine that production
// runs, for the workload that is made for each of them.
RunOptions ShortUniverses(std::function<std::unique_ptr<Workload>(World&)> make_workload);

// Runs seeds 1 to `seeds`, or `only_seed` alone if it is not 0, until one fails. Says what was
// wrong, with the last events of every node and how to repeat it; "" if nothing was. A verdict that
// could not be reached (oracle "undecided") is a failure, too. What failed is shrunk, for a minute
// of processor time at most, and leaves a tape and a page in the folder "failures", named after
// `test`
// ("Suite.Name"); with LOCKSTEP_TAPE=FILE in the environment, that tape alone is run.
// Unless one seed or tape is chosen, each of RunOptions::marks must be reached in some run.
std::string FirstFailure(const RunOptions& options, uint64_t seeds, uint64_t only_seed,
                         const std::string& test = "");
// For a planted bug: "" if one of the seeds 1 to `seeds` fails by this oracle; otherwise why not.
// Universes that are undecided show nothing.
std::string MissedBug(const RunOptions& options, uint64_t seeds, const std::string& oracle);

// For the macros below. RunSimTest is FirstFailure, and executes this program again with a filter
// for `test`: to repeat one seed in a second process, and to shrink a seed that has crashed.
std::string RunSimTest(const RunOptions& options, uint64_t seeds, uint64_t only_seed,
                       const std::string& test);
bool RegisterSimTest(const char* test, RunOptions (*make_options)(), bool has_planted_bug);

}  // namespace lockstep::sim

#define LOCKSTEP_DEFINE_SIM_OPTIONS(suite, name, has_planted_bug, ...)                    \
  static ::lockstep::sim::RunOptions suite##_##name##_Options() { return (__VA_ARGS__); } \
  [[maybe_unused]] static const bool suite##_##name##_is_registered =                     \
      ::lockstep::sim::RegisterSimTest(#suite "." #name, suite##_##name##_Options,        \
                                       has_planted_bug);

// A test that `seeds` universes pass. With --gtest_random_seed=N it runs universe N alone. The last
// argument is a lockstep::Simulation or RunOptions. Needs <gtest/gtest.h>.
#define SIM_TEST(suite, name, seeds, ...)                                                        \
  LOCKSTEP_DEFINE_SIM_OPTIONS(suite, name, false, __VA_ARGS__)                                   \
  TEST(suite, name) {                                                                            \
    const auto only_seed = static_cast<uint64_t>(::testing::GTEST_FLAG(random_seed));            \
    const std::string failure = ::lockstep::sim::RunSimTest(suite##_##name##_Options(), (seeds), \
                                                            only_seed, #suite "." #name);        \
    if (!failure.empty()) ADD_FAILURE() << failure;                                              \
  }

// A test that passes if one of `seeds` universes fails by `oracle`: for a bug that the options
// plant.
#define SIM_TEST_FINDS(suite, name, seeds, oracle, ...)                                  \
  LOCKSTEP_DEFINE_SIM_OPTIONS(suite, name, true, __VA_ARGS__)                            \
  TEST(suite, name) {                                                                    \
    EXPECT_EQ(::lockstep::sim::MissedBug(suite##_##name##_Options(), (seeds), (oracle)), \
              std::string());                                                            \
  }

#endif  // LOCKSTEP_SIM_CLUSTER_SIM_TEST_H_
