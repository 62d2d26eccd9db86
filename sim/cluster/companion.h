// Companion: a part of a run that can stand beside any workload, such as a backup schedule.
#ifndef LOCKSTEP_SIM_CLUSTER_COMPANION_H_
#define LOCKSTEP_SIM_CLUSTER_COMPANION_H_

#include <memory>
#include <optional>

#include "sim/cluster/workload.h"

namespace lockstep::sim {

class Companion {
 public:
  virtual ~Companion() = default;

  // Called after the workload's Configure.
  virtual void Configure(replica::NodeOptions& /*options*/) {}
  // These run on each client's fiber, around the workload's RunClient, and may suspend. Fibers of
  // `scope` are cancelled when AfterClient has returned.
  virtual void BeforeClient(Fiber& /*fiber*/, fiber::Scope& /*scope*/,
                            runtime::Environment& /*environment*/, const ClientPlan& /*plan*/) {}
  virtual void AfterClient(Fiber& /*fiber*/, const ClientPlan& /*plan*/) {}
  // A violation ends the run, and takes precedence over the workload's verdict.
  virtual std::optional<checkers::Violation> violation() const { return std::nullopt; }
};

// Returns a workload that runs both. It can take further companions.
std::unique_ptr<Workload> Accompany(std::unique_ptr<Workload> workload,
                                    std::unique_ptr<Companion> companion);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_COMPANION_H_
