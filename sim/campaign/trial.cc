#include "sim/campaign/trial.h"

#include "framework/base/mutant_on.h"

namespace lockstep::campaign {

std::vector<TrialResult> RunTrials(const std::vector<TrialJob>& jobs, size_t workers,
                                   const sim::RunOptions& options, Duration cpu_max) {
  std::vector<sim::UniverseJob> universes;
  for (const TrialJob& job : jobs) {
    const auto prepare = [&job](sim::RunOptions& run) {
      mutant::Plant(job.mutant);
      if (job.prepare) job.prepare(run);
    };
    universes.push_back({job.seed, job.replay, prepare, job.report});
  }
  return sim::RunUniverses(universes, workers, options, cpu_max);
}

}  // namespace lockstep::campaign
