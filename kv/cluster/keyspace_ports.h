// KeyspacePorts: serves each keyspace of the catalog as an etcd of its own, on its own ports.
#ifndef LOCKSTEP_KV_CLUSTER_KEYSPACE_PORTS_H_
#define LOCKSTEP_KV_CLUSTER_KEYSPACE_PORTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "framework/node/group_host.h"
#include "framework/node/node_options.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/kv_node.h"

namespace lockstep::system {

// Used on shard 0.
class KeyspacePorts final {
 public:
  // Keyspaces are configured like the main one, with these options. All is borrowed.
  struct Parts final {
    CatalogFollower& follower;
    const replica::NodeOptions& node;
    const kv::KvNodeOptions& kv;
    runtime::Trace& trace;
    std::function<void(const std::string& keyspace, uint64_t bytes)> on_snapshot;
  };

  explicit KeyspacePorts(Parts parts) : parts_(std::move(parts)) {}

  // Opens and moves ports as the catalog says.
  [[noreturn]] void Run(Fiber& fiber, replica::GroupHost& host);
  // Why the keyspace's port is not open on this node; "" if it is, or if it has none.
  std::string ProblemOf(const std::string& keyspace) const;

 private:
  replica::NodeOptions OptionsOf(const std::string& keyspace, GroupId group, int offset) const;
  void AwaitClosed(Fiber& fiber, const std::string& keyspace, GroupId group);
  void Serve(Fiber& fiber, replica::GroupHost& host, const std::string& keyspace,
             const replica::NodeOptions& options);

  Parts parts_;
  std::map<std::string, std::string> problems_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_KEYSPACE_PORTS_H_
