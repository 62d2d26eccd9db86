// The simulations of docs-memory/testing as workloads of `lockstep sim`. They choose their own
// faults and length, by the seed alone.
#ifndef LOCKSTEP_CLI_SIMULATE_DOCUMENT_RUNS_H_
#define LOCKSTEP_CLI_SIMULATE_DOCUMENT_RUNS_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::cli {

// One store, with transactions, vectors or agent memory, depending on the seed.
sim::RunResult RunDocuments(uint64_t seed);
sim::RunResult RunSharing(uint64_t seed);
sim::RunResult RunSync(uint64_t seed);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SIMULATE_DOCUMENT_RUNS_H_
