// The simulations of workloads/documents as workloads of `lockstep sim`. They choose their own
// faults and length. The tape has all decisions of the reference model's runs, and the small limits
// of the others.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_DOCUMENT_RUNS_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_DOCUMENT_RUNS_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::cli {

// One store, with the reference model, transactions, vectors or agent memory, depending on the
// seed.
sim::RunResult RunDocuments(uint64_t seed, const sim::Tape* replay);
sim::RunResult RunSharing(uint64_t seed, const sim::Tape* replay);
sim::RunResult RunSync(uint64_t seed, const sim::Tape* replay);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_DOCUMENT_RUNS_H_
