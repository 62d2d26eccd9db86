// The flags that seeds and hunts share.
#ifndef LOCKSTEP_SIM_CAMPAIGN_FLAGS_H_
#define LOCKSTEP_SIM_CAMPAIGN_FLAGS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "sim/campaign/investigation.h"
#include "sim/campaign/simulator.h"
#include "sim/cluster/twin.h"

namespace CLI {
class App;
}

namespace lockstep::campaign {

// Those of every command: which universes, and what to do about failures.
struct Flags final {
  const Simulator* simulator = nullptr;
  UniverseOptions universe;
  size_t jobs = 1;
  std::string mutant;
  unsigned shrink_seconds = 60;
  unsigned double_percent = 0;
  std::string failures = "failures";
};

// Also sets the defaults. `simulator` must outlive `flags`.
void AddFlags(CLI::App& app, const Simulator& simulator, Flags& flags);
// Whether the parsed command line sets any of Flags::universe but --short, if only to its usual
// value. REQUIRES: not Simulator::runs_tests.
bool NamesCluster(const CLI::App& app);

// "--short --mutant M02": what differs from the default.
std::vector<std::string> UniverseArguments(const Flags& flags);
InvestigationOptions InvestigationOf(const Flags& flags);
sim::DoubleOptions DoublingOf(const Flags& flags);

}  // namespace lockstep::campaign

#endif  // LOCKSTEP_SIM_CAMPAIGN_FLAGS_H_
