// A hub's HTTP routes and a shared store that syncs with it, against the reference model. The
// store's host is killed and its directory wiped. The hub has no faults; sync_universe.h has those.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_HUB_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_HUB_UNIVERSE_H_

#include <cstdint>

#include "sim/cluster/run.h"

namespace lockstep::docs::reference {

// Turns and small limits are on the result's tape, so a failure can be shrunk.
sim::RunResult RunHubUniverse(uint64_t seed, const sim::Tape* replay = nullptr);

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_HUB_UNIVERSE_H_
