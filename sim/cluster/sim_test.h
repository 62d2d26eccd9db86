// SIM_TEST for a Workload. docs/simulate-your-service.md is the guide.
#ifndef LOCKSTEP_SIM_CLUSTER_SIM_TEST_H_
#define LOCKSTEP_SIM_CLUSTER_SIM_TEST_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "sim/cluster/run.h"

namespace lockstep::sim {

// Universes of 15 simulated seconds with the default faults, on the storage engine that production
// runs, for the workload that is made for each of them.
RunOptions ShortUniverses(std::function<std::unique_ptr<Workload>(World&)> make_workload);

// Runs seeds 1 to `seeds`, or `only_seed` alone if it is not 0, until one fails. Says what was
// wrong, with the last events of every node and how to repeat it; "" if nothing was. A verdict that
// could not be reached (oracle "undecided") is a failure, too. What failed is shrunk, for a minute
// of processor time at most, and leaves a tape and a page in the folder "failures", named after
// `test`
// ("Suite.Name"); with LOCKSTEP_TAPE=FILE in the environment, that tape alone is run.
// Unless one seed or tape is chosen, each of RunOptions::marks must be reached in some run.
std::string FirstFailure(const RunOptions& options, uint64_t seeds, uint64_t only_seed,
                         const std::string& test = "");

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_SIM_TEST_H_
