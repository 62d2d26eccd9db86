// OperatorMistakes: wrong and changed flags, moved directories, cloned disks and wrong clocks.
//
// The oracle "operator mistake" checks that a start which has to be refused is refused. The other
// oracles check that the member and the service are unharmed afterwards. MemberOperator has the
// mistakes that cost a member: a wiped disk, and a disk that is replaced by an older copy.
#ifndef LOCKSTEP_SIM_CLUSTER_OPERATOR_MISTAKES_H_
#define LOCKSTEP_SIM_CLUSTER_OPERATOR_MISTAKES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "checkers/violation.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/stray_process.h"

namespace lockstep::sim {

// Owned by the Cluster. Nothing here suspends.
class OperatorMistakes final {
 public:
  // All of it outlives this object.
  struct Parts final {
    World& world;
    Cluster& cluster;
    Nemesis& nemesis;
    const ClusterShape& shape;
    // Null unless the member's own process runs that shard.
    std::function<replica::Shard*(SimNode&, uint32_t shard)> shard_of;
    // Of a member that runs.
    std::function<const replica::NodeOptions&(SimNode&)> options_of;
  };
  // Adds the mistakes to the nemesis, which has not started yet.
  explicit OperatorMistakes(Parts parts);
  OperatorMistakes(const OperatorMistakes&) = delete;
  OperatorMistakes& operator=(const OperatorMistakes&) = delete;

  // Called before each start. At some restarts it draws other valid settings. The election timeout
  // at most doubles.
  void ChangeFlags(SimNode& node, replica::NodeOptions& options);
  // Checks that a member and its clone do not both keep running, and turns the clone off.
  // REQUIRES: the cluster has converged. Runs the world.
  std::optional<checkers::Violation> CheckClone();

 private:
  using Mistake = void (OperatorMistakes::*)(SimNode& node, uint64_t count);
  void Add(Stream stream, uint64_t FaultRates::*every_ns, Mistake mistake);

  void PassWrongFlags(SimNode& node, uint64_t count);
  void MoveDirectory(SimNode& node, uint64_t count);
  void StartWithoutData(SimNode& node);
  void StartWithoutLog(SimNode& node, bool leaves_mount_point);
  void ExchangeStore(SimNode& node, const std::string& shard);
  void CloneDisk(SimNode& node, uint64_t count);
  void StartCloneLater(const std::vector<uint64_t>& copied, uint64_t count);
  void SetClock(SimNode& node, uint64_t count);

  bool IsUp(SimNode& node) const;
  // Whether all peers have durably recorded a later start of the node than these, by shard.
  bool PeersKnowStartAfter(SimNode& node, const std::vector<uint64_t>& starts) const;
  std::function<void()> Reporter(const SimNode& node, std::string verdict);

  Parts parts_;
  World& world_;
  SimNode* original_ = nullptr;  // of the clone; a run has at most one
  std::unique_ptr<SimNode> clone_;
  std::optional<StrayProcess> clone_process_;  // until it starts
  bool is_clone_stale_ = false;                // every peer can tell it from the original
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_OPERATOR_MISTAKES_H_
