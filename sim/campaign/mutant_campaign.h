// The mutant table: how many seeds the simulator needs to notice each planted bug, and who notices.
#ifndef LOCKSTEP_SIM_CAMPAIGN_MUTANT_CAMPAIGN_H_
#define LOCKSTEP_SIM_CAMPAIGN_MUTANT_CAMPAIGN_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/base/mutant.h"
#include "framework/base/time.h"
#include "sim/campaign/simulator.h"

namespace lockstep::campaign {

// The universe in which to look for it, if that is what the user asks for.
UniverseOptions UniverseFor(const MutantInfo& info, const UniverseOptions& asked);

struct MutantTableOptions final {
  uint64_t first_seed = 1;
  uint64_t seeds_max = 500;           // per repeat
  Duration cpu_max = Seconds(120);    // per repeat
  size_t repeats = 3;                 // each from other seeds
  Duration shrink_cpu = Seconds(60);  // of the first repeat's failure
  size_t jobs = 1;
  std::string state = "planted-bugs.jsonl";  // what is done already is not done again; "": all is
  std::string markdown;                      // also written there
  UniverseOptions universe;
  const Simulator* simulator = nullptr;
};

// Runs each of the mutants, prints the table, and returns how many were not found. Blocks.
// Errors: a universe that cannot be made of the options.
absl::StatusOr<size_t> PrintMutantTable(const std::vector<MutantInfo>& mutants,
                                        const MutantTableOptions& options);

}  // namespace lockstep::campaign

#endif  // LOCKSTEP_SIM_CAMPAIGN_MUTANT_CAMPAIGN_H_
