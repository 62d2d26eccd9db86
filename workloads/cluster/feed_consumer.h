// A simulated consumer of the change feed. In some runs it also keeps an incremental backup.
//
// Its windows go to feed_oracle.h. Its copy at each checkpoint, and what the backup has for random
// times, go to the stamp certificate as if they were scans.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_FEED_CONSUMER_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_FEED_CONSUMER_H_

#include "kv/partitions/client/client.h"
#include "sim/backups/backup_bucket.h"
#include "sim/cluster/workload.h"
#include "workloads/cluster/ranges_history.h"

namespace lockstep::system {

// `has_space`: no quota or full disk can override a hold. Suspends until the plan ends.
void ConsumeFeed(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan,
                 ranges::Endpoints endpoints, RangesHistory& history, bool has_space,
                 sim::BackupBucket& backup);

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_FEED_CONSUMER_H_
