// Trial: one universe with a planted bug, in a process of its own.
#ifndef LOCKSTEP_SIM_CAMPAIGN_TRIAL_H_
#define LOCKSTEP_SIM_CAMPAIGN_TRIAL_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "framework/base/mutant.h"
#include "framework/base/time.h"
#include "sim/cluster/universe_process.h"

namespace lockstep::campaign {

// As sim::UniverseJob, with the bug that is planted in the child.
struct TrialJob final {
  uint64_t seed = 0;
  mutant::Id mutant = mutant::Id::kNone;
  const sim::Tape* replay = nullptr;
  std::function<void(sim::RunOptions&)> prepare;
  std::function<std::string()> report;
};

using TrialResult = sim::UniverseOutcome;

// As sim::RunUniverses. Blocks.
std::vector<TrialResult> RunTrials(const std::vector<TrialJob>& jobs, size_t workers,
                                   const sim::RunOptions& options, Duration cpu_max);

}  // namespace lockstep::campaign

#endif  // LOCKSTEP_SIM_CAMPAIGN_TRIAL_H_
