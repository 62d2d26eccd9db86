// GroupModules: starts the modules of one group, owns them, and calls their hooks.
#ifndef LOCKSTEP_FRAMEWORK_NODE_MODULES_GROUP_MODULES_H_
#define LOCKSTEP_FRAMEWORK_NODE_MODULES_GROUP_MODULES_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "framework/node/modules/exception_guard.h"
#include "framework/node/modules/group_manager.h"
#include "framework/node/node_options.h"
#include "framework/node/port_budget.h"
#include "lockstep/module.h"

namespace lockstep::replica {

class ClientPort;
class NodeMetrics;

// Whether the group's client port has no gRPC.
bool IsHttpOnly(const GroupOptions& group);
// Whether the node opens groups while it runs.
bool ManagesGroups(const NodeOptions& node);

// Belongs to shard 0. Outlives the group's client port and the fibers of Spawn.
class GroupModules final : private HealthChecks {
 public:
  // With `node`, which it borrows, the group is served as the first one of such a node: it has
  // pages, metrics and health checks.
  GroupModules(runtime::Environment& environment, ShardDirectory& directory, GroupOptions options,
               const NodeOptions* node);
  GroupModules(const GroupModules&) = delete;
  GroupModules& operator=(const GroupModules&) = delete;
  ~GroupModules() override;

  // Those of the node's first group. REQUIRES: the client is one of shard 0, which is up.
  static GroupModules& OfNode(const GroupClient& client);
  static ShardDirectory& DirectoryOf(const GroupClient& client) { return client.directory_; }
  // Calls `upgrade_slots` of the node's first group. Does nothing on other shards than 0.
  static absl::Status UpgradeSlots(Fiber& fiber, const GroupClient& client, uint32_t protocol,
                                   MonoTime deadline);

  const GroupOptions& options() const { return options_; }
  GroupClient& client() { return client_; }
  std::unique_ptr<ClientPort> MakePort(edge::HttpHandler& pages, PortBudget budget);
  void Spawn(fiber::Scope& work);
  // For the port.
  void AddMethods(edge::GrpcRegistry& methods);
  std::unique_ptr<edge::HttpHandler> MakeHttp(edge::HttpHandler& pages, edge::GrpcServer* grpc);

  // The following need `node`. Call AddPages first; it adds the health checks too.
  const NodeOptions& node() const { return *node_; }
  void AddPages(NodeMetrics& pages);
  // For the metrics port.
  edge::HttpHandler& guarded_pages() { return *guarded_pages_; }
  void AddMetrics(const ClientPort& port);
  std::vector<std::string> Alarms(Fiber& fiber);
  std::vector<Condition> Conditions(Fiber& fiber);
  // Answers the request "cluster" of kDiagnoseMethod. Null: the node has no health module.
  std::function<absl::StatusOr<std::string>(Fiber&)> examine_cluster;
  // Raises the version of a typed service in all groups or in none, before GroupClient::AgreeOn
  // does the rest. May be null.
  std::function<absl::Status(Fiber&, uint32_t protocol, MonoTime deadline)> upgrade_slots;
  // The last timestamp that a module returns, or 0.
  absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, MonoTime deadline);
  GroupManager& manager() { return *manager_; }

 private:
  void AddReadyCheck(std::string name, std::function<absl::Status(Fiber&)> check) override;
  void AddAlarms(std::function<std::vector<std::string>(Fiber&)> raised) override {
    alarms_.push_back(std::move(raised));
  }
  void AddConditions(std::function<void(Fiber&, std::vector<Condition>&)> examine) override {
    examiners_.push_back(std::move(examine));
  }

  const GroupOptions options_;
  const NodeOptions* const node_;
  GroupClient client_;
  ExceptionGuard exceptions_;
  std::vector<std::unique_ptr<Module>> modules_;
  GroupManager* manager_ = nullptr;
  NodeMetrics* pages_ = nullptr;
  std::unique_ptr<edge::HttpHandler> guarded_pages_;
  std::vector<std::function<std::vector<std::string>(Fiber&)>> alarms_;
  std::vector<std::function<void(Fiber&, std::vector<Condition>&)>> examiners_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_MODULES_GROUP_MODULES_H_
