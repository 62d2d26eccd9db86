// The simulations of workloads/documents as workloads of `lockstep sim`. They choose their own
// faults and length.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_DOCUMENT_RUNS_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_DOCUMENT_RUNS_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::cli {

// One store, with the reference model, transactions, vectors or agent memory, depending on the
// seed.
sim::RunOptions ChooseDocumentsRun(uint64_t seed);
sim::RunOptions ChooseQueriesRun(uint64_t seed);
sim::RunOptions ChooseCommandsRun(uint64_t seed);
sim::RunOptions ChooseSharingRun(uint64_t seed);
sim::RunOptions ChooseRecallRun(uint64_t seed);
sim::RunOptions ChooseSyncRun(uint64_t seed);
sim::RunOptions ChooseClocksRun(uint64_t seed);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_DOCUMENT_RUNS_H_
