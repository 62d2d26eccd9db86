// What a node's disk would give back if the power failed now, read for the durability ledger.
#ifndef LOCKSTEP_SIM_CLUSTER_DURABLE_IMAGE_H_
#define LOCKSTEP_SIM_CLUSTER_DURABLE_IMAGE_H_

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "checkers/durability_ledger.h"
#include "framework/base/ids.h"
#include "sim/sim_disk_core.h"

namespace lockstep::sim {

// Copies the synced bytes of the files in the group's log directory, name included, and recovers
// the log from the copy. The node, its files and its caches are not touched.
class LogImage final : public checkers::DurableImage {
 public:
  struct Place {
    SimDiskCore* disk = nullptr;
    ClusterId cluster;
    ShardId shard;
    std::string directory;
  };
  // `place` says where a node keeps a group's log.
  explicit LogImage(std::function<Place(NodeId, GroupId)> place) : place_(std::move(place)) {}

  std::optional<checkers::RecoveredState> Read(NodeId node, GroupId group) override;
  std::string objection() const override { return objection_; }

 private:
  friend class Cluster;
  using States = std::map<GroupId, checkers::RecoveredState>;

  // Calls `reads`, which reads groups of one node and changes no disk. The groups of a shard share
  // a log, which is then recovered only once.
  void ReadTogether(const std::function<void()>& reads);
  std::optional<States> Recover(NodeId node, const Place& place);

  std::function<Place(NodeId, GroupId)> place_;
  std::string objection_;
  bool reads_together_ = false;
  std::map<ShardId, std::optional<States>> recovered_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_DURABLE_IMAGE_H_
