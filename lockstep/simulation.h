// <lockstep/sim_test.h> with the simulator's internals: workloads, RunSeed and NodeOptions. A test
// that needs none of these compiles faster with that header alone.
#ifndef LOCKSTEP_LOCKSTEP_SIMULATION_H_
#define LOCKSTEP_LOCKSTEP_SIMULATION_H_

#include "lockstep/sim_test.h"     // IWYU pragma: export
#include "sim/cluster/sim_test.h"  // IWYU pragma: export

#endif  // LOCKSTEP_LOCKSTEP_SIMULATION_H_
