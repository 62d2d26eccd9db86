#include "sim/cluster/sim_test.h"

#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/cluster/failure_report.h"
#include "sim/cluster/simulated_store.h"
#include "sim/cluster/universe_process.h"
#include "sim/cluster/worker_death.h"

namespace lockstep::sim {
namespace {

// Of one universe, when it is run in a process of its own.
constexpr Duration kCpuMax = Seconds(600);

}  // namespace

RunOptions ShortUniverses(std::function<std::unique_ptr<Workload>(World&)> make_workload) {
  RunOptions options;
  options.horizon = Seconds(15);
  options.make_workload = std::move(make_workload);
  options.open_stores = OpenSimulatedRocks;
  return options;
}

std::string FirstFailure(const RunOptions& options, uint64_t seeds, uint64_t only_seed,
                         const std::string& test) {
  // lint: allow(getenv) whoever repeats a failure says so at the command line, before any universe
  if (const char* const tape = std::getenv("LOCKSTEP_TAPE"); tape != nullptr && *tape != '\0') {
    return ReplayTapeFile(options, tape, test);
  }
  const uint64_t first = only_seed == 0 ? 1 : only_seed;
  const uint64_t end = only_seed == 0 ? seeds + 1 : only_seed + 1;
  uint64_t completed = 0;
  for (uint64_t seed = first; seed < end; ++seed) {
    if (only_seed != 0) {
      // A universe that ends its process is a failure like others: here it can be shrunk and shown.
      const RunResult apart = RunUniverses({{seed, nullptr, {}, {}}}, 1, options, kCpuMax)[0].run;
      if (apart.violation) return ReportFailure(options, apart, {.test = test});
    }
    // In this process, where a workload's own assertions count.
    const LastWords words(absl::StrCat("universe ", seed,
                                       " ended the process; --gtest_random_seed=", seed,
                                       " shrinks and shows it\n"));
    const RunResult result = RunSeed(seed, options);
    completed += result.completed;
    if (result.violation) return ReportFailure(options, result, {.test = test});
  }
  // Clients that never hear anything would find nothing either.
  return completed > 0 ? ""
                       : "no operation was ever answered: does the workload reach the service?";
}

std::string MissedBug(const RunOptions& options, uint64_t seeds, const std::string& oracle) {
  uint64_t undecided = 0;
  std::string by_another;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const RunResult result = RunSeed(seed, options);
    if (!result.violation) continue;
    if (result.violation->oracle == oracle) return "";
    if (result.violation->oracle == checkers::kUndecided) {
      ++undecided;
      continue;
    }
    // Which oracle notices a bug first depends on the universe, so the others are still tried.
    if (!by_another.empty()) continue;
    by_another = absl::StrCat("universe ", seed, " fails by another oracle, ",
                              result.violation->oracle, ": ", result.violation->verdict);
  }
  if (!by_another.empty()) return by_another;
  return absl::StrCat("none of ", seeds, " universes fails",
                      undecided == 0 ? "" : absl::StrCat(", and ", undecided, " are undecided"));
}

}  // namespace lockstep::sim
