// RunHooks: lets a workload with hosts of its own follow the phases of a run.
#ifndef LOCKSTEP_SIM_CLUSTER_RUN_HOOKS_H_
#define LOCKSTEP_SIM_CLUSTER_RUN_HOOKS_H_

#include <optional>

#include "checkers/violation.h"
#include "sim/cluster/run.h"

namespace lockstep::sim {

// A run with hooks has one group, and all its nodes speak the newest protocol. Nothing suspends.
class RunHooks {
 public:
  virtual ~RunHooks() = default;

  // The cluster has started. It and `options` live until after Stop.
  virtual void Start(Cluster& cluster, const RunOptions& options) = 0;
  // Called every RunOptions::look_interval.
  virtual void Look() = 0;
  // See RunControl::GoFresh.
  virtual void GoFresh() = 0;
  virtual void Heal() = 0;
  // What the run still waits for after healing. It is the verdict if time runs out.
  virtual std::optional<checkers::Violation> Pending() = 0;
  // The cluster's network is about to be destroyed.
  virtual void Stop() = 0;

  // Replaces all of the above if RunOptions::nodes is 0. Returns the verdict.
  virtual std::optional<checkers::Violation> RunWithoutCluster(const RunOptions& options) = 0;
};

// The profile's intervals are for the default horizon; a shorter run gets as many disasters.
void FitDisasters(FaultRates& rates, Duration horizon);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_RUN_HOOKS_H_
