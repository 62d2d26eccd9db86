// RedeployDrill: a stopped cluster starts with a changed program on one node, which has no new
// state machine version. That node must keep its history, and the old program must start again.
#ifndef LOCKSTEP_SIM_CLUSTER_REDEPLOY_DRILL_H_
#define LOCKSTEP_SIM_CLUSTER_REDEPLOY_DRILL_H_

#include <deque>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "framework/node/node.h"
#include "sim/sim_node.h"

namespace lockstep::sim {

// Runs the nodes without their observers, and kills them when it is destroyed.
class RedeployDrill final {
 public:
  RedeployDrill() = default;
  RedeployDrill(const RedeployDrill&) = delete;
  RedeployDrill& operator=(const RedeployDrill&) = delete;
  ~RedeployDrill();

  // The first node gets the changed program. REQUIRES: it is off, and nothing else boots it.
  void AddNode(SimNode& node, replica::NodeOptions options);
  // `applied`: how far the first node had applied its first group. `is_flushed`: it stopped
  // cleanly, and so must replay none of that. Runs the world.
  absl::Status Run(raft::Index applied, bool is_flushed);

 private:
  struct Deployed final {
    SimNode& node;
    replica::NodeOptions options;
    std::unique_ptr<replica::NodeShared> shared{};
    absl::Status ended{};
  };

  static void Boot(Deployed& deployed);
  // Returns why the first node did not apply that entry.
  absl::Status AwaitApplied(raft::Index index);

  std::deque<Deployed> nodes_;
  std::optional<uint64_t> first_changed_;  // the first entry that the changed program replayed
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_REDEPLOY_DRILL_H_
