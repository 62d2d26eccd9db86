// The oracle for watches that are resumed after a restore or an import: each gets all its events,
// or "compacted".
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_RESUMED_WATCHES_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_RESUMED_WATCHES_H_

#include "absl/status/status.h"
#include "framework/runtime/environment.h"

namespace lockstep::system {

// Writes to the keyspace at `endpoint` and advances its revision. Returns what went wrong.
// Suspends. REQUIRES: the keyspace was restored with default options, is open, and has no other
// client.
absl::Status CheckResumedWatches(Fiber& fiber, runtime::Environment& environment,
                                 const runtime::Address& endpoint);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_RESUMED_WATCHES_H_
