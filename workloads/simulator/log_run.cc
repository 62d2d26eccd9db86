#include "workloads/simulator/log_run.h"

#include "absl/strings/str_cat.h"
#include "workloads/log/log_universe.h"

namespace lockstep::cli {

sim::RunResult RunLogs(uint64_t seed, sim::Draws& steps) {
  constexpr uint64_t kRuns = 12;
  sim::RunResult result;
  result.seed = seed;
  for (uint64_t number = 0; number < kRuns && !result.violation; ++number) {
    if (steps.Given("client.turn", number, 1, 0) == 0) continue;
    const sim::LogUniverseResult run = sim::RunLogUniverse(sim::KeyOf(seed, number));
    result.hash = sim::KeyOf(result.hash, run.hash);
    result.events += run.events;
    for (const auto& [mark, count] : run.marks) result.marks[mark] += count;
    if (run.violation.empty()) continue;
    result.violation =
        checkers::Violation{"log model", run.violation, absl::StrCat("run ", number)};
  }
  return result;
}

}  // namespace lockstep::cli
