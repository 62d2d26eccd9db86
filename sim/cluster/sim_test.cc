#include "sim/cluster/sim_test.h"

#include <cstdio>
#include <cstdlib>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/cluster/failure_report.h"
#include "sim/cluster/self_command.h"
#include "sim/cluster/simulated_store.h"
#include "sim/cluster/test_registry.h"
#include "sim/cluster/twin.h"
#include "sim/cluster/universe_process.h"
#include "sim/cluster/worker_death.h"
#include "sim/report/outcomes.h"

namespace lockstep::sim {
namespace {

// Of one universe, when it is run in a process of its own.
constexpr Duration kCpuMax = Seconds(600);

RunResult RunApart(uint64_t seed, const RunOptions& options) {
  return RunUniverses({{seed, nullptr, {}, {}}}, 1, options, kCpuMax)[0].run;
}

// The seeds of one test. Functions that return a string return the failure, or "".
class SeedSeries final {
 public:
  // `arguments` make this program run the same test; empty if there are none that do.
  SeedSeries(const RunOptions& options, const std::string& test, std::vector<std::string> arguments)
      : options_(options), test_(test), arguments_(std::move(arguments)) {}

  std::string Run(uint64_t seeds, uint64_t only_seed) {
    // lint: allow(getenv) the user names a tape at the command line, before any run
    if (const char* const tape = std::getenv("LOCKSTEP_TAPE"); tape != nullptr && *tape != '\0') {
      return ReplayTapeFile(options_, tape, test_);
    }
    std::string failure = only_seed != 0 ? RunAlone(only_seed) : RunAll(seeds);
    if (!failure.empty()) return failure;
    // Clients that never hear anything would find nothing either.
    if (busiest_.completed == 0) {
      return "no operation was ever answered: does the workload reach the service?";
    }
    return RepeatInTwin();
  }

 private:
  std::string RunAlone(uint64_t seed) {
    // A universe that ends its process is a failure like others: here it can be shrunk and shown.
    const RunResult apart = RunApart(seed, options_);
    if (apart.violation) return ReportFailure(options_, apart, {.test = test_});
    return RunHere(seed, /*after_crash=*/nullptr);
  }

  std::string RunAll(uint64_t seeds) {
    for (uint64_t seed = 1; seed <= seeds; ++seed) {
      std::vector<std::string> arguments = arguments_;
      arguments.push_back(absl::StrCat("--gtest_random_seed=", seed));
      const SelfCommand alone(std::move(arguments));
      std::string failure = RunHere(seed, arguments_.empty() ? nullptr : &alone);
      if (!failure.empty()) return failure;
    }
    // lint: allow(stdio) a test's summary, after all its runs
    std::fputs(OutcomeLines(marks_).c_str(), stdout);
    std::fflush(stdout);
    if (unreached_.empty()) return "";
    return absl::StrCat("marks that none of ", seeds,
                        " seeds reached: ", absl::StrJoin(unreached_, ", "),
                        "; run more seeds, or generate the operations that lead there");
  }

  // In this process, where a workload's own assertions count.
  std::string RunHere(uint64_t seed, const SelfCommand* after_crash) {
    RunResult result;
    {
      const LastWords words(
          absl::StrCat("universe ", seed, " ended the process; --gtest_random_seed=", seed,
                       " shrinks and shows it\n"),
          after_crash);
      result = RunSeed(seed, options_);
    }
    if (result.violation) return ReportFailure(options_, result, {.test = test_});
    for (const auto& [mark, count] : result.marks) marks_[mark] += count;
    std::erase_if(unreached_, [&](const std::string& mark) { return result.marks[mark] > 0; });
    if (result.completed > busiest_.completed) busiest_ = std::move(result);
    return "";
  }

  // The replicas of a run share one process, so they agree on hash seeds and static addresses.
  std::string RepeatInTwin() const {
    if (arguments_.empty() || !options_.repeats_in_second_process) return "";
    const auto answer = Twin(arguments_, Twin::Surroundings::kOdd).Run(busiest_.seed);
    if (answer && answer->Matches(busiest_)) return "";
    return absl::StrCat(
        "universe ", busiest_.seed,
        " fails: determinism: it runs differently in a second process\n",
        FindDivergence(busiest_.seed, arguments_),
        "Look for absl::Hash, the order of hash containers, addresses, uninitialized memory, and "
        "variables that outlive a run.\n");
  }

  const RunOptions& options_;
  const std::string& test_;
  const std::vector<std::string> arguments_;
  std::vector<std::string> unreached_ = options_.marks;
  std::map<std::string, uint64_t> marks_;
  RunResult busiest_;  // the run that completed most operations
};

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
  return SeedSeries(options, test, /*arguments=*/{}).Run(seeds, only_seed);
}

std::string RunSimTest(const RunOptions& options, uint64_t seeds, uint64_t only_seed,
                       const std::string& test) {
  if (IsTwin()) std::_Exit(ServeTwin(options));
  return SeedSeries(options, test, ArgumentsForTest(test)).Run(seeds, only_seed);
}

bool RegisterSimTest(const char* test, RunOptions (*make_options)(), bool has_planted_bug) {
  return RegisteredTests().emplace(test, RegisteredTest{make_options, has_planted_bug}).second;
}

std::string MissedBug(const RunOptions& options, uint64_t seeds, const std::string& oracle) {
  uint64_t undecided = 0;
  std::string by_another;
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const RunResult result = oracle == "crash" ? RunApart(seed, options) : RunSeed(seed, options);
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
