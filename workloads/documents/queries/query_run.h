// Runs the checks of checks.h, which need no store.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_QUERIES_QUERY_RUN_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_QUERIES_QUERY_RUN_H_

#include "sim/scenario/stage.h"

namespace lockstep::docs::queries {

sim::RunOptions QueryRun();

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_QUERIES_QUERY_RUN_H_
