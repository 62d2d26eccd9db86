// Single parts of a store against plain models.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_PARTS_RUN_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_PARTS_RUN_H_

#include "sim/scenario/stage.h"

namespace lockstep::docs::queries {

sim::RunOptions PartsRun();

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_PARTS_PARTS_RUN_H_
