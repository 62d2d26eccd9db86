// PartitionReadiness: the check `partitions` of /readyz.
//
// Once after its start, a node must catch up with its keyspaces and partitions, and a replacement
// must wait for the copies that were lost. From then on only its own faults count: a partition that
// loses its quorum must not take all nodes away from the clients of `main`.
#ifndef LOCKSTEP_KV_CLUSTER_PARTITION_READINESS_H_
#define LOCKSTEP_KV_CLUSTER_PARTITION_READINESS_H_

#include <set>

#include "kv/cluster/catalog_follower.h"
#include "kv/partitions/partitions.h"

namespace lockstep::system {

// Used on shard 0. Borrows its arguments.
class PartitionReadiness final {
 public:
  PartitionReadiness(CatalogFollower& follower, ranges::Partitions& partitions)
      : follower_(follower), partitions_(partitions) {}

  // NOT_FOUND: this node knows of no partitions. Suspends.
  absl::Status Check(Fiber& fiber);

 private:
  absl::Status CatchUp(Fiber& fiber);

  CatalogFollower& follower_;
  ranges::Partitions& partitions_;
  std::set<GroupId> caught_up_;
  bool has_started_ = false;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PARTITION_READINESS_H_
