// ExtraHosts: runs a scenario's hosts beside a cluster, and injects their faults. The cluster's
// Nemesis counts its targets as members of a quorum, so it cannot take them.
#ifndef LOCKSTEP_SIM_SCENARIO_EXTRA_HOSTS_H_
#define LOCKSTEP_SIM_SCENARIO_EXTRA_HOSTS_H_

#include <deque>

#include "sim/cluster/cluster.h"
#include "sim/scenario/script.h"
#include "sim/sim_node.h"

namespace lockstep::sim {

// Must be destroyed before the cluster, and the world must not run afterwards.
class ExtraHosts final {
 public:
  // Boots the hosts and plans their faults. All arguments are borrowed.
  ExtraHosts(World& world, Cluster& cluster, const Script& script);

  // Replaces the faults that were planned before.
  void PlanFaults();
  // The cluster restores the links.
  void Heal();

 private:
  enum class Fault { kKill, kPowerLoss, kPause, kCutOff };

  void Boot(size_t host);
  void Strike(size_t host, uint64_t key);
  // Does nothing if the run has healed by then.
  void UndoAfter(Duration delay, size_t host);
  EventOrigin Origin(size_t host) const { return {hosts_[host].id(), EventKind::kNemesis, 0}; }

  World& world_;
  Cluster& cluster_;
  const Script& script_;
  std::deque<SimNode> hosts_;
  uint64_t plan_ = 0;  // faults of earlier plans do not strike
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_EXTRA_HOSTS_H_
