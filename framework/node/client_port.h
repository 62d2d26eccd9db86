// ClientPort: where clients reach one group of a node, from its shard 0.
#ifndef LOCKSTEP_FRAMEWORK_NODE_CLIENT_PORT_H_
#define LOCKSTEP_FRAMEWORK_NODE_CLIENT_PORT_H_

#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "framework/edge/grpc/grpc_server.h"
#include "framework/edge/http/http_server.h"
#include "framework/edge/shared_port.h"
#include "framework/node/group_client.h"
#include "framework/node/node.h"
#include "framework/node/port_budget.h"

namespace lockstep::replica {

class PortDispatcher;

// Serves what the options say: gRPC, with the framework's own methods, and HTTP beside it; or the
// service's HTTP/1.1 alone. Belongs to the node's shard 0; ends before the shard does, whose
// replicas its handlers use.
class ClientPort final {
 public:
  // Everything is borrowed. `pages`: what the node tells everybody over HTTP.
  ClientPort(runtime::Environment& environment, ShardDirectory& directory,
             const GroupOptions& options, edge::HttpHandler& pages, PortBudget budget = {});
  // The same for a group that is like the node's first one, without any pages.
  ClientPort(runtime::Environment& environment, ShardDirectory& directory, GroupId group,
             const NodeOptions& options);
  ClientPort(const ClientPort&) = delete;
  ClientPort& operator=(const ClientPort&) = delete;
  ~ClientPort();

  absl::Status Listen(runtime::Network& network, const std::vector<runtime::Address>& addresses);
  // Accepts clients in fibers of the scope, as soon as all shards of the node are up.
  void Spawn(fiber::Scope& accepting);
  // Who comes from now on is refused, and goes to another node. REQUIRES: that scope was cancelled.
  void StopListening() { listeners_.clear(); }
  // What clients may call; empty if the service speaks HTTP/1.1.
  const edge::GrpcRegistry& calls() const { return registry_; }
  // Brings the counts of calls() up to date with the client threads, and adds their metrics.
  // Suspends.
  void CollectMetrics(Fiber& fiber, edge::MetricText& text);
  // Waits for calls under way. Suspends.
  void Shutdown(Fiber& fiber, MonoTime until);

 private:
  friend class GroupModules;

  ClientPort(runtime::Environment& environment, GroupModules& modules, edge::HttpHandler& pages,
             PortBudget budget);

  void MakeServers(edge::HttpHandler& pages);
  void MakeGrpcServer(const GroupOptions& options, edge::HttpHandler& pages);

  runtime::Environment& environment_;
  std::unique_ptr<GroupModules> own_modules_;  // null in a node, which owns them
  GroupModules& modules_;
  const PortBudget budget_;
  edge::GrpcRegistry registry_;
  edge::HttpRegistry no_pages_;
  std::vector<std::unique_ptr<runtime::Listener>> listeners_;
  // Of gRPC; with it, `shared_` accepts for both. Each behind what it uses.
  std::unique_ptr<edge::GrpcServer> server_;
  std::unique_ptr<edge::HttpHandler> http_handler_;
  std::unique_ptr<edge::HttpServer> http_;
  std::unique_ptr<edge::SharedPort> shared_;
  std::unique_ptr<PortDispatcher> dispatcher_;  // null without client threads
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_CLIENT_PORT_H_
