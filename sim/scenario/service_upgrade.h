// ServiceUpgrade: replaces the old program on each node, then runs `lockstep upgrade finish`. In
// some runs the first node is rolled back once. Faults go on meanwhile.
#ifndef LOCKSTEP_SIM_SCENARIO_SERVICE_UPGRADE_H_
#define LOCKSTEP_SIM_SCENARIO_SERVICE_UPGRADE_H_

#include <set>

#include "framework/base/marks.h"
#include "sim/cluster/cluster.h"

namespace lockstep::sim {

inline constexpr marks::Mark kMarkUpgradeFinished{"simulation.upgrade_finished"};

// Must be destroyed before the cluster, and the world must not run afterwards.
class ServiceUpgrade final {
 public:
  // Replaces the nodes between an eighth and a half of `horizon`. Borrows world and cluster.
  ServiceUpgrade(World& world, Cluster& cluster, Duration horizon);

  // Whether the node with this client address runs the new program from its next start on.
  bool IsNew(const runtime::Address& node) const { return upgraded_.contains(node); }
  bool has_replaced_all() const { return has_replaced_all_; }

 private:
  void ReplaceAll(Fiber& fiber, Duration horizon);
  // Switches between the old and the new program.
  void Replace(size_t target);
  // Tries until it succeeds or the clients have stopped. It cannot succeed while a member is down.
  void Finish(Fiber& fiber, runtime::Environment& environment);

  World& world_;
  Cluster& cluster_;
  std::set<runtime::Address> upgraded_;
  bool has_replaced_all_ = false;
  SimNode operator_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_SERVICE_UPGRADE_H_
