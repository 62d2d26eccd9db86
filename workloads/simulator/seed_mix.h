// The workload `all`: which workload and which faults each seed gets.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_SEED_MIX_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_SEED_MIX_H_

#include <cstdint>
#include <string>

#include "lockstep/simulation_options.h"
#include "sim/fault_profile.h"

namespace lockstep::cli {

struct SeedChoice final {
  std::string workload;
  std::string profile_name;
  sim::FaultProfile profile;
};

// Depends on the seed alone, so a tape replays the same choice.
SeedChoice ChooseForSeed(uint64_t seed);
SeedChoice ChooseFaults(uint64_t seed, const std::string& workload);
// Below `bound`. The seeds of one workload get all values in turn, where draws would miss some.
uint64_t ChooseEvenly(uint64_t seed, uint64_t bound);
// Three of four runs become brief and dense. Each run has only some features and faults, so many
// brief ones reach more of them than a few long ones.
void CondenseSomeRuns(uint64_t seed, const std::string& workload, sim::RunOptions& run);
// Whether the run may have them. ChooseForSeed has put that into its profile.
bool HasOperatorMistakes(uint64_t seed);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_SEED_MIX_H_
