// SystemHealth: what further keyspaces and the partitions contribute to the health model.
#ifndef LOCKSTEP_KV_CLUSTER_SYSTEM_HEALTH_H_
#define LOCKSTEP_KV_CLUSTER_SYSTEM_HEALTH_H_

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/cluster/catalog_follower.h"
#include "kv/cluster/keyspace_ports.h"
#include "kv/cluster/partition_space.h"
#include "kv/cluster/placement/balancer.h"
#include "kv/kv_node.h"
#include "lockstep/health.h"

namespace lockstep::system {

// Used on shard 0. The methods suspend.
class SystemHealth final {
 public:
  // Borrowed.
  struct Parts final {
    CatalogFollower& follower;
    runtime::Environment& environment;
    const kv::KvNodeOptions& kv;
    const KeyspacePorts& ports;
    PartitionSpace& partition_space;
    Balancer& balancer;
    ranges::Partitions& partitions;
  };

  explicit SystemHealth(const Parts& parts);
  ~SystemHealth();

  // Needs no quorum.
  void ExamineNode(Fiber& fiber, std::vector<Condition>& conditions);
  // See GroupManager.
  void ExamineCluster(Fiber& fiber, MonoTime deadline, std::vector<Condition>& conditions,
                      std::map<NodeId, std::string>& zones);

 private:
  struct Keyspace;

  void ExaminePlanner(Fiber& fiber, MonoTime deadline, std::vector<Condition>& conditions);

  const Parts parts_;
  std::map<std::string, std::unique_ptr<Keyspace>> keyspaces_;  // by name
};

// Stores this node's zone in the catalog, where it outlasts the node. Without `zone`, stores the
// inherited one, because the member list forgets old names. Returns when that is done. REQUIRES:
// there is a system group.
void PublishZone(Fiber& fiber, CatalogFollower& follower, NodeId self, const std::string& zone);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_SYSTEM_HEALTH_H_
