// StrayProcess: a node's process that an operator started by mistake, and that must be refused.
//
// It runs the real RunNode with a member's identity and peer settings. Its state machine is empty
// and it has no client port, so the workload's monitors never see it.
#ifndef LOCKSTEP_SIM_CLUSTER_STRAY_PROCESS_H_
#define LOCKSTEP_SIM_CLUSTER_STRAY_PROCESS_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "framework/node/node.h"
#include "sim/sim_disk.h"
#include "sim/sim_node.h"

namespace lockstep::sim {

struct StrayProcess final {
  // Takes the identity, the groups and the peer settings from `member`.
  StrayProcess(const replica::NodeOptions& member, const SimNode& node);

  replica::NodeOptions options;
  NodeId id;
  uint32_t shards;                    // at most those of the machine
  std::unique_ptr<SimDiskCore> disk;  // null: the machine's own
  std::optional<Duration> lifetime;   // the operator gives up after this
  // Called if the process gets past the checks of its data directory.
  std::function<void()> on_opened = [] {};
  // Called if one of its replicas has a leader.
  std::function<void()> on_led = [] {};
};

// Boots it on `node`. A refusal reaches the mark `refused`, which is a constant. The process exits
// when all its shards have ended. REQUIRES: the node is off.
void BootStray(SimNode& node, StrayProcess stray, const marks::Mark& refused);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_STRAY_PROCESS_H_
