// ClusterModel: the ledgers of all keyspaces, fed by the replicas, and the rules of the catalog.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_MIXED_CLUSTER_MODEL_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_MIXED_CLUSTER_MODEL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "framework/node/node_options.h"
#include "framework/replica/observer.h"
#include "workloads/cluster/mixed/ledger.h"

namespace lockstep::mixed {

// Clients create the keyspace of this name with authentication enabled.
inline constexpr char kClosedKeyspace[] = "closed";

struct Keyspace final {
  Keyspace(Referee& referee, const std::string& its_name) : name(its_name), ledger(referee, name) {}

  const std::string name;
  Ledger ledger;
  int port_offset = 0;                  // the last that was not 0
  std::map<std::string, Login> logins;  // the newest of each user; all clients share them
};

// Must outlive the nodes. Nothing here suspends.
class ClusterModel final {
 public:
  explicit ClusterModel(Referee& referee);

  // Follows the node that starts with these options. `node` is its place in ClientPlan::endpoints.
  void Observe(size_t node, replica::NodeOptions& options);

  Keyspace& main() { return keyspaces_.begin()->second; }
  Keyspace& system();
  std::map<GroupId, Keyspace>& keyspaces() { return keyspaces_; }
  // Null if it was not created.
  Keyspace* Find(const std::string& name);
  // A replica of the node has lost its state or installed a snapshot, or its disk was wiped.
  bool HasLackedState(size_t node) const { return stateless_.contains(node); }

 private:
  class Observer;
  struct Seen final {
    raft::Index index;
    std::set<std::pair<uint64_t, uint64_t>> requests;  // session and number
  };

  void OnApplied(GroupId group, const raft::Entry& entry, std::string_view result);
  void OnSystemRow(const mvccpb::Event& event);

  Referee& referee_;
  std::map<GroupId, Keyspace> keyspaces_;
  std::map<GroupId, Seen> seen_;
  std::set<size_t> stateless_;
  std::vector<std::unique_ptr<replica::ReplicaObserver>> observers_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_MIXED_CLUSTER_MODEL_H_
