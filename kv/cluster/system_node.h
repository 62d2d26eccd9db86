// The node of `lockstep serve`: etcd's keyspace, and all that the system group adds to it.
//
// Nothing here knows which world it runs in: production and the simulator configure alike.
#ifndef LOCKSTEP_KV_CLUSTER_SYSTEM_NODE_H_
#define LOCKSTEP_KV_CLUSTER_SYSTEM_NODE_H_

#include "framework/base/time.h"
#include "framework/node/node_options.h"
#include "kv/kv_node.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::system {

struct SystemOptions final {
  // Of the partitions that are created through this node.
  Duration transaction_lifetime = ranges::kTransactionLifetime;
  // Unless the setting partitions/history-seconds says.
  Duration history = ranges::kDefaultHistory;
  // Unless the setting partitions/gather-leaders says.
  bool gathers_leaders = true;
  // Whether the first call to the partitions creates one, and the first partitions get a
  // replication factor.
  bool creates_partitions = true;
  // Between two rounds of the planner. An old replica serves on for two of them after a move.
  Duration planner_pause = Seconds(1);
};

// As kv::Configure, and adds the services Admin and Ranges to the client port. Until one of them
// starts the system group, the node has no other group. Call it when the addresses are set.
// REQUIRES: the node has one group, with the id 1.
void Configure(replica::NodeOptions& options, kv::KvNodeOptions kv,
               const SystemOptions& system = {});

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_SYSTEM_NODE_H_
