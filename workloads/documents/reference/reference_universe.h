// All features of one document store against a reference model, through crashes, changed options,
// key rotation and a nearly full disk.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_REFERENCE_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_REFERENCE_UNIVERSE_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::docs::reference {

// Turns, faults and small limits are on the result's tape, so a failure can be shrunk.
sim::RunResult RunReferenceUniverse(uint64_t seed, const sim::Tape* replay = nullptr);

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_REFERENCE_UNIVERSE_H_
