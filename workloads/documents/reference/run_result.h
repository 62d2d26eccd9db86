// The result of a run against the reference model.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_RUN_RESULT_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_RUN_RESULT_H_

#include <cstdint>

#include "absl/status/status.h"
#include "sim/cluster/run.h"
#include "sim/world.h"

namespace lockstep::docs::reference {

// `status` is that of the last of so many turns.
sim::RunResult ResultOf(sim::World& world, const char* oracle, const absl::Status& status,
                        uint64_t turns);

}  // namespace lockstep::docs::reference

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REFERENCE_RUN_RESULT_H_
