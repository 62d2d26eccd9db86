// Lockstep's planted bugs (docs/planted-bugs.md).
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_MUTANT_TABLE_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_MUTANT_TABLE_H_

#include <vector>

#include "sim/campaign/simulator.h"

namespace lockstep::cli {

const std::vector<campaign::MutantInfo>& AllMutants();

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_MUTANT_TABLE_H_
