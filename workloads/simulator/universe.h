// What `lockstep-sim` runs for one seed: the chosen workload, on the chosen store.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_UNIVERSE_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "sim/campaign/simulator.h"

namespace lockstep::cli {

// Separated by commas.
std::string WorkloadNames();

// Whether a mark takes many hundreds of universes to be reached, so that nobody can insist on it.
bool IsRareMark(std::string_view mark);

// INVALID_ARGUMENT names the option.
absl::StatusOr<sim::RunOptions> MakeRunOptions(const campaign::UniverseOptions& options);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_UNIVERSE_H_
