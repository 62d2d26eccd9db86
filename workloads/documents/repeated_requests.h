// Requests that reach a hub again, as from a proxy that retries.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_REPEATED_REQUESTS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_REPEATED_REQUESTS_H_

#include "sim/scenario/stage.h"

namespace lockstep::docs {

// Until the run heals, the node sends `repeat_percent` of the stores' requests, and of the writes
// with a request id, to any node again, up to 3 s later. Call it before ConfigureHub.
void RepeatHubRequests(sim::Stage& stage, replica::NodeOptions& node);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_REPEATED_REQUESTS_H_
