// PlanJudge: the planner's rules as docs/scaling.md states them, checked on one plan.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_PLAN_JUDGE_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_PLAN_JUDGE_H_

#include <map>
#include <set>
#include <string>
#include <vector>

#include "framework/planner/planner.h"
#include "workloads/cluster/conformance/script.h"

namespace lockstep::mixed {

// More than all partitions together.
inline constexpr uint64_t kRoomyDisk = uint64_t{1} << 50;

// Borrows its arguments.
class PlanJudge final {
 public:
  PlanJudge(Script& script, const planner::Cluster& cluster, const planner::Policy& policy,
            const planner::Plan& plan);

  // Each step is safe and has a cause.
  void CheckSteps();
  // Nothing is left to do, or a problem says why. REQUIRES: nothing is planned or under way, all
  // partitions are measured, and all cooldowns have passed.
  void CheckRest();

 private:
  using Partition = planner::Partition;
  using Nodes = std::vector<NodeId>;

  // The default is a removed node.
  struct Facts final {
    std::string zone;
    bool is_member = false;
    bool is_live = false;
    bool stays = false;
    bool is_target = false;
    bool is_full = false;
    uint64_t free_bytes = 0;
    uint64_t size = 0;
    uint64_t load = 0;
    uint64_t led = 0;
    std::vector<uint64_t> incoming;  // the bytes of each copy
  };

  size_t Count(const Nodes& nodes, bool Facts::*fact) const;
  bool All(const Nodes& nodes, bool Facts::*fact) const {
    return Count(nodes, fact) == nodes.size();
  }
  size_t InZoneOf(NodeId node, const Nodes& nodes) const;
  size_t Crowding(const Nodes& nodes) const;
  Nodes TargetsWithRoom(uint64_t bytes, const Nodes& except) const;
  uint64_t BytesOf(const Partition& partition) const;
  uint64_t SizeOf(const Partition& partition) const;
  bool HasQuorum(const Partition& partition) const;
  bool IsLarge(const Partition& partition) const;
  bool IsHot(const Partition& partition) const;
  bool MayMerge(const Partition& left, const Partition& right) const;
  bool IsAtLimit() const;
  void ExpectProblem(const std::string& words, bool is_expected = true);

  const Partition& Take(GroupId group, bool may_be_busy);
  void Receive(NodeId node, uint64_t bytes);
  void CheckLeader(NodeId leader, const Nodes& replicas);
  void CheckMove(const planner::Step& step, const Partition& partition);
  void CheckOptionalMove(const planner::Step& step, const Partition& partition);
  void CheckSplit(const planner::Step& step, const Partition& partition);
  void CheckMerge(const Partition& from, const Partition& into);

  void CheckReplicasAtRest(const Partition& partition);
  void CheckSizeAtRest(const Partition& partition);
  void CheckLeaderAtRest(const Partition& partition);
  void CheckBalance();

  Script& script_;
  const planner::Cluster& cluster_;
  const planner::Policy& policy_;
  const planner::Plan& plan_;
  const size_t factor_ = policy_.replication_factor;
  std::map<NodeId, Facts> facts_;
  Nodes members_;
  size_t wanted_ = 0;  // replicas
  size_t spread_ = 1;  // nodes over which splits divide the work
  size_t resizing_ = 0;
  bool leads_at_oracle_ = false;
  std::set<GroupId> named_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_PLAN_JUDGE_H_
