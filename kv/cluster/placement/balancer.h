// Balancer: runs the planner while this node leads the system group, and starts its steps.
#ifndef LOCKSTEP_KV_CLUSTER_PLACEMENT_BALANCER_H_
#define LOCKSTEP_KV_CLUSTER_PLACEMENT_BALANCER_H_

#include <map>
#include <optional>
#include <string>

#include "kv/cluster/catalog_follower.h"
#include "kv/cluster/placement/layout_change.h"
#include "kv/cluster/placement/survey.h"

namespace lockstep::system {

// Used on shard 0. Borrows what it is made of. Methods with a Fiber suspend.
class Balancer final {
 public:
  Balancer(runtime::Environment& environment, CatalogFollower& follower,
           ranges::Partitions& partitions, uint64_t disk_reserve_bytes)
      : environment_(environment),
        follower_(follower),
        partitions_(partitions),
        disk_reserve_bytes_(disk_reserve_bytes) {}

  // Also measures this node's partitions, and reports them. REQUIRES: there are partitions.
  [[noreturn]] void Run(Fiber& fiber, Duration pause);
  // An ExplainResponse from the planner's node. UNAVAILABLE.
  absl::StatusOr<std::string> Explain(Fiber& fiber, MonoTime deadline);

 private:
  struct Round final {
    planner::Cluster cluster;
    planner::Plan plan;
    std::map<GroupId, std::string> split_keys;
  };

  Round PlanRound(const Catalog& catalog, const replica::MemberList& members) const;
  absl::Status RunRound(Fiber& fiber);
  absl::StatusOr<std::string> ExplainHere(Fiber& fiber, MonoTime deadline);

  runtime::Environment& environment_;
  CatalogFollower& follower_;
  ranges::Partitions& partitions_;
  const uint64_t disk_reserve_bytes_;
  ranges::Meter meter_{partitions_};
  Survey survey_;
  std::optional<raft::Term> surveyed_in_;  // while this node leads
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_PLACEMENT_BALANCER_H_
