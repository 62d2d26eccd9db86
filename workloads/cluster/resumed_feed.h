// The oracle for consumers of the change feed that resume after a restore.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_RESUMED_FEED_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_RESUMED_FEED_H_

#include "absl/status/status.h"
#include "framework/recovery/restored_groups.h"
#include "kv/partitions/client/client.h"

namespace lockstep::system {

// A stamp that the old cluster may have handed out, and that the backup does not reach.
ranges::Stamp FirstStampAfter(const replica::RestoredGroups& groups);

// The restored cluster must refuse that stamp and other histories, and serve its own. Suspends.
absl::Status CheckResumedFeed(Fiber& fiber, ranges::Client& client, ranges::Stamp lost);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_RESUMED_FEED_H_
