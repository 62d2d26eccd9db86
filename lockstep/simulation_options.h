// The options of a simulation run, and SIM_TEST, which makes a GoogleTest of them.
#ifndef LOCKSTEP_LOCKSTEP_SIMULATION_OPTIONS_H_
#define LOCKSTEP_LOCKSTEP_SIMULATION_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "framework/base/ids.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"
#include "framework/machine/ordered_store.h"
#include "framework/runtime/environment.h"
#include "sim/fault_profile.h"
#include "sim/tape.h"
#include "sim/virtual_time.h"

namespace lockstep::sim {

// Include sim/cluster/run.h to use the options that name these.
class Recorder;
class SimNode;
class Workload;
class World;
struct RunResult;

// A run as somebody may steer it between two events.
class RunControl {
 public:
  virtual ~RunControl() = default;
  virtual VirtualTime now() const = 0;
  // From here on the tape is no longer followed: everything is drawn, from the seed and the salt,
  // and the run gets the whole horizon.
  virtual void GoFresh(uint64_t salt) = 0;
  // What the replicas are to each other, leaving out how far they are and who is who.
  virtual uint64_t AbstractState() = 0;
};

struct RunOptions final {
  using StoreOpener = std::function<absl::StatusOr<std::unique_ptr<machine::OrderedStore>>(
      Fiber&, runtime::Environment&, const std::string& directory)>;
  using StoreOpenerFactory = std::function<StoreOpener(SimNode&)>;

  FaultProfile profile = DefaultProfile();
  // Virtual time of a run, healing and final checks included: 60 s, or 15 s for a short one.
  Duration horizon = Seconds(60);
  // Shards per node. With 0, each seed draws 1 to 4.
  uint32_t shards = 0;
  uint32_t nodes = 3;
  uint32_t clients = 4;
  uint32_t operations_per_second = 50;
  // After healing, how long the cluster may take beyond the horizon to be whole again.
  Duration recovery_limit = Seconds(60);
  // How often the run looks whether it is over, and calls `on_look`, if there is one.
  Duration look_interval = Milliseconds(100);
  std::function<void(RunControl&)> on_look;
  // Null, or is told everything; see sim/recorder.h.
  Recorder* recorder = nullptr;
  GroupId shown{1};  // of which group, if there are several
  // Called for each group. Up to three have clients; the others only configure an idle group.
  std::function<std::unique_ptr<Workload>(World&)> make_workload;
  // Called at each boot of a node.
  StoreOpenerFactory open_stores;
  // Names of the marks that universes like this one have to reach now and then.
  std::vector<std::string> marks;
  // The stack size on the nodes, at least NodeOptions::fiber_stack_bytes.
  size_t fiber_stack_bytes = fiber::Scheduler::Options().stack_bytes;
  // Whether SIM_TEST repeats one seed in a second process and compares the runs.
  bool repeats_in_second_process = true;
  // Whether to fill RunResult::commands.
  bool lists_commands = false;
  // If set, RunSeed calls this with the other options, so that seeds can differ in workload and
  // profile. It usually calls RunSeed again.
  std::function<RunResult(uint64_t seed, RunOptions, const Tape* replay)> for_seed{};
  // If set, RunSeed calls this before the first event. The world lives until RunSeed returns.
  std::function<void(World&)> on_world{};
};

// For a planted bug: "" if one of the seeds 1 to `seeds` fails by this oracle; otherwise why not.
// Universes that are undecided show nothing.
std::string MissedBug(const RunOptions& options, uint64_t seeds, const std::string& oracle);

// For the macros below. RunSimTest is FirstFailure (sim/cluster/sim_test.h), and executes this
// program again with a filter for `test`: to repeat one seed in a second process, and to shrink a
// seed that has crashed.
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

#endif  // LOCKSTEP_LOCKSTEP_SIMULATION_OPTIONS_H_
