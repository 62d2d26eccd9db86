// lockstep sim: one seed after the other, each with its verdict.
#ifndef LOCKSTEP_SIM_CAMPAIGN_SEED_RUN_H_
#define LOCKSTEP_SIM_CAMPAIGN_SEED_RUN_H_

#include <cstdint>
#include <string>

#include "sim/campaign/flags.h"

namespace lockstep::campaign {

struct SeedRunOptions final {
  uint64_t first = 0;
  uint64_t count = 1;
  bool require_faults = false;
  bool require_marks = false;
  bool json = false;
  std::string junit;       // a file for the results; empty: none
  size_t corpus_runs = 0;  // so many of `count` come from Simulator::corpus, and run first
};

// Prints failures as they come, then totals; the first failure of each kind is followed up. Returns
// the exit code. Blocks.
int RunSeeds(const SeedRunOptions& options, const Flags& flags, const sim::RunOptions& run);

}  // namespace lockstep::campaign

#endif  // LOCKSTEP_SIM_CAMPAIGN_SEED_RUN_H_
