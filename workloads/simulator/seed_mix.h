// The workload `all`: which workload and which faults each seed gets.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_SEED_MIX_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_SEED_MIX_H_

#include <cstdint>
#include <string>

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
// Whether the run may have them. ChooseForSeed has put that into its profile.
bool HasOperatorMistakes(uint64_t seed);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_SEED_MIX_H_
