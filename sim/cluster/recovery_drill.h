// The last act of some simulation runs: all nodes but one are lost, and the cluster is recovered
// from that node's disk or from its online backup, with crashes during the recovery.
#ifndef LOCKSTEP_SIM_CLUSTER_RECOVERY_DRILL_H_
#define LOCKSTEP_SIM_CLUSTER_RECOVERY_DRILL_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "framework/node/node.h"
#include "framework/recovery/restored_groups.h"
#include "sim/cluster/workload.h"
#include "sim/sim_network.h"
#include "sim/sim_node.h"

namespace lockstep::sim {

using NodeWork = std::function<absl::Status(Fiber&, runtime::Environment&)>;

// Runs `work` in a fiber of a running node. Runs the world for two minutes at most.
absl::Status RunOnShard(SimNode& node, ShardId shard, const NodeWork& work);

// Boots the node, which is off, with `work` as its process. The process is killed, or the power
// fails, when its `crash_at`-th fsync begins; 0: never. Returns nothing after a crash. Runs the
// world.
std::optional<absl::Status> RunUntilCrash(SimNode& node, uint64_t crash_at, bool loses_power,
                                          const NodeWork& work);

// Reads a backup that is in memory. `bytes` must outlive the reader.
absl::StatusOr<replica::BackupReader> OpenBackupBytes(Fiber& fiber, const std::string& bytes);

// Prepare and Recover run the world, and return what went wrong.
class RecoveryDrill final {
 public:
  // `options` are the survivor's.
  RecoveryDrill(SimNode& survivor, replica::NodeOptions options);

  // Its disk is used too if the first survivor lacks groups.
  void AddSurvivor(SimNode& other) { others_.push_back(&other); }
  // Notes each group's state, and may take a backup. REQUIRES: the cluster is healthy.
  absl::Status Prepare(replica::ShardDirectory& directory);
  // Checks that the recovered node has those states, keeps the services' invariants, leads all
  // groups and passes the workload's check. REQUIRES: the survivor is off.
  absl::Status Recover(Workload& workload);

 private:
  struct GroupState final {
    raft::Index applied;
    uint64_t hash = 0;
    uint64_t history = 0;
  };

  absl::Status Attempt(Fiber& fiber, runtime::Environment& environment);
  absl::Status AttemptWithCrashes();
  absl::Status BackUpSurvivors();
  absl::Status ForceLoneMember();
  absl::Status CompareStates(Fiber& fiber, replica::RestoredGroups& groups);
  absl::Status CheckServes(Workload& workload);

  SimNode& survivor_;
  std::vector<SimNode*> others_;
  World& world_;
  replica::NodeOptions options_;
  std::map<GroupId, GroupState> states_;
  bool has_rebuilt_ = false;
  std::vector<std::string> backups_;  // empty: the drill forces a new cluster
  // Apart from the nemesis and the oracles of the old cluster.
  SimNetwork network_;
  SimNode node_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_RECOVERY_DRILL_H_
