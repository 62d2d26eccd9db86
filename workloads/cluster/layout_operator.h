// LayoutOperator: splits, merges, moves and drains at random, beside a planner with tiny
// thresholds.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_LAYOUT_OPERATOR_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_LAYOUT_OPERATOR_H_

#include <optional>
#include <string>

#include "framework/base/random.h"
#include "kv/cluster/proto/admin.pb.h"
#include "kv/partitions/client/client.h"
#include "sim/cluster/workload.h"

namespace lockstep::system {

// Borrows the plan. The methods suspend.
class LayoutOperator final {
 public:
  // `least_factor`: the fewest replicas that survive the run's faults; 0: replicas never move.
  // `moves` counts those that the planner accepts.
  LayoutOperator(const sim::ClientPlan& plan, ranges::Endpoints nodes, int64_t least_factor,
                 uint64_t& moves)
      : plan_(plan),
        nodes_(std::move(nodes)),
        least_factor_(least_factor),
        moves_(moves),
        random_(base::Mix64(plan.seed)) {}

  // Until the clients stop.
  void Run(Fiber& fiber);
  // Waits until the planner is at rest, and judges the layout.
  std::optional<checkers::Violation> AwaitRest(Fiber& fiber);

 private:
  edge::GrpcResult Call(Fiber& fiber, const std::string& method, const std::string& request);
  bool Set(Fiber& fiber, const std::string& name, int64_t value);
  std::optional<admin::v1::ExplainResponse> Explain(Fiber& fiber);
  // Nothing: the members have not agreed on the protocol, so there is no planner.
  std::optional<admin::v1::ExplainResponse> AwaitIdle(Fiber& fiber);
  void Act(Fiber& fiber, const admin::v1::ExplainResponse& view);
  int64_t Between(int64_t least, int64_t most);

  const sim::ClientPlan& plan_;
  const ranges::Endpoints nodes_;
  const int64_t least_factor_;
  uint64_t& moves_;
  base::SequentialRandom random_;
  size_t node_ = 0;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_LAYOUT_OPERATOR_H_
