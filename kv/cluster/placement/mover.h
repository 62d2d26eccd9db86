// Mover: carries out the catalog's moves, splits and merges for the partitions that this node
// leads.
#ifndef LOCKSTEP_KV_CLUSTER_PLACEMENT_MOVER_H_
#define LOCKSTEP_KV_CLUSTER_PLACEMENT_MOVER_H_

#include <cstdint>
#include <set>

#include "framework/edge/metric_text.h"
#include "kv/cluster/catalog_follower.h"

namespace lockstep::system {

// Used on shard 0. Borrows what it is made of.
class Mover final {
 public:
  Mover(CatalogFollower& follower, ranges::Partitions& partitions, ranges::Settler& settler,
        runtime::Trace& trace)
      : follower_(follower), partitions_(partitions), settler_(settler), trace_(trace) {}

  // `grace`: how long an old replica stays for the requests that were sent to it.
  [[noreturn]] void Run(Fiber& fiber, Duration grace);
  void WriteMetrics(edge::MetricText& text) const;

 private:
  absl::Status AdvanceMove(Fiber& fiber, GroupId group, PlacementRow row, Duration grace);
  // OK if the new voters vote and have the state.
  absl::Status CheckArrived(Fiber& fiber, GroupId group, const PlacementRow& row);
  absl::Status FinishTransfer(Fiber& fiber, const ranges::Transfer& transfer);
  absl::Status Publish(Fiber& fiber, const ranges::Transfer& transfer,
                       const ranges::Handover& handover);

  CatalogFollower& follower_;
  ranges::Partitions& partitions_;
  ranges::Settler& settler_;
  runtime::Trace& trace_;
  std::set<GroupId> moving_;
  std::set<GroupId> transferring_;
  uint64_t moves_ = 0;
  uint64_t splits_ = 0;
  uint64_t merges_ = 0;
  uint64_t cancelled_ = 0;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PLACEMENT_MOVER_H_
