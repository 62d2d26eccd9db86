// Simulated `lockstep serve` nodes with a bank in three partitions, operated step by step.
#ifndef LOCKSTEP_TESTS_KV_CLUSTER_BANK_CLUSTER_H_
#define LOCKSTEP_TESTS_KV_CLUSTER_BANK_CLUSTER_H_

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kv/partitions/client/client.h"
#include "sim/cluster/recovery_drill.h"

namespace lockstep::system {

// Methods without a Fiber run the world.
class BankCluster final {
 public:
  struct Books final {
    int64_t sum = 0;                 // 0 if no transfer is partial
    std::set<std::string> receipts;  // one key for each transfer
  };

  // Starts nodes 1 to 3 and creates the partitions.
  BankCluster(uint64_t seed, uint32_t shards, Duration history = ranges::kDefaultHistory);
  ~BankCluster();

  // Adds machines that will form a cluster of their own.
  void AddNodes(const std::vector<int>& ids, uint32_t shards);
  sim::SimNode& node(int id) { return *machines_.at(id).node; }
  replica::NodeOptions& options(int id) { return machines_.at(id).options; }
  // What RunNode has returned since the last Start.
  const absl::Status& ended(int id) { return machines_.at(id).ended; }
  void Start(int id);
  // Returns the node that leads the system group, as node 1 sees it.
  int ClockLeader();

  void StartTransfers();
  void StopTransfers() { teller_.Kill(); }
  // The receipts of acknowledged transfers, with their stamps.
  const std::map<std::string, ranges::Stamp>& acknowledged() const { return acknowledged_; }
  // Writes in all partitions through the node, and returns the stamp.
  ranges::Stamp Write(int id);
  Books Read(int id);
  absl::StatusOr<std::string> BackUp(int id);
  void RunAsClient(const sim::NodeWork& work);

  sim::World& world() { return world_; }
  sim::SimNetwork& network() { return network_; }

 private:
  struct Machine final {
    replica::NodeOptions options;
    std::unique_ptr<replica::NodeShared> shared;
    absl::Status ended;
    std::unique_ptr<sim::SimNode> node;
  };

  const Duration history_;
  sim::World world_;
  sim::SimNetwork network_{world_};
  std::map<int, Machine> machines_;
  std::map<std::string, ranges::Stamp> acknowledged_;
  uint64_t transfers_ = 0;
  sim::SimNode teller_{world_, network_, {NodeId(100), "teller"}};
  sim::SimNode operator_{world_, network_, {NodeId(101), "operator"}};
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_TESTS_KV_CLUSTER_BANK_CLUSTER_H_
