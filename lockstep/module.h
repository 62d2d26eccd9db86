// Module: a part of a node with its own methods, pages, metrics, health checks and background work.
//
// Derive from Module, and call AddModule in NodeService::Configure:
//
//   void Configure(lockstep::replica::NodeOptions& node) const override {
//     Service::Configure(node);
//     lockstep::AddModule<Exporter>(node, url);  // constructs Exporter(host, url) at each start
//   }
#ifndef LOCKSTEP_LOCKSTEP_MODULE_H_
#define LOCKSTEP_LOCKSTEP_MODULE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/edge/grpc/grpc_service.h"   // IWYU pragma: export
#include "framework/edge/http/http_registry.h"  // IWYU pragma: export
#include "framework/edge/metric_text.h"         // IWYU pragma: export
#include "framework/machine/state_machine.h"    // IWYU pragma: export
#include "framework/runtime/environment.h"      // IWYU pragma: export
#include "lockstep/group.h"                     // IWYU pragma: export
#include "lockstep/health.h"                    // IWYU pragma: export
#include "lockstep/node_service.h"              // IWYU pragma: export

namespace lockstep {
namespace edge {
class GrpcServer;
}  // namespace edge
namespace replica {
class GroupManager;
}  // namespace replica

// Takes a module's health checks. They run for monitors and every two minutes, and may suspend.
class HealthChecks {
 public:
  virtual ~HealthChecks() = default;

  // An error fails /readyz and /readyz/NAME. NOT_FOUND says that the check does not apply.
  // REQUIRES: the name is new.
  virtual void AddReadyCheck(std::string name, std::function<absl::Status(Fiber&)> check) = 0;
  // `raised` returns names such as "NOSPACE". Each fails /health, and shows in the member's status.
  virtual void AddAlarms(std::function<std::vector<std::string>(Fiber&)> raised) = 0;
  // `examine` appends what is wrong now. It should need no quorum and return within 250 ms. Probes
  // such as /health do not change.
  virtual void AddConditions(std::function<void(Fiber&, std::vector<Condition>&)> examine) = 0;
};

// A node creates its modules when it starts, and again when it reopens its store. A module outlives
// its handlers and fibers, so they may capture `this`. All of them run on one thread. To run in the
// simulator too, take time, randomness, network and disk from ModuleHost::environment.
//
// The hooks without a Fiber are called at most once, in the order below, each on all modules before
// the next. So a guard covers every module's methods and routes, whichever was added first.
class Module {
 public:
  Module() = default;
  Module(const Module&) = delete;
  Module& operator=(const Module&) = delete;
  virtual ~Module() = default;

  virtual void AddHealthChecks(HealthChecks& /*checks*/) {}
  // For the client port and the metrics port. On the latter no guard covers them.
  virtual void AddPages(edge::HttpRegistry& /*pages*/) {}
  virtual void AddMethods(edge::GrpcRegistry& /*methods*/) {}
  // Adds guards and interceptors, but no method. A call passes them in the order of the modules.
  virtual void GuardMethods(edge::GrpcRegistry& /*methods*/) {}
  // Returns null, or a handler for the client port. It passes the requests that are not its own to
  // `next`: the later modules, and then the pages. `grpc` is null with ModuleSpec::is_http_only.
  virtual std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& /*next*/,
                                                       edge::GrpcServer* /*grpc*/) {
    return nullptr;
  }
  // The same for a handler that stands before all those of ServeHttp.
  virtual std::unique_ptr<edge::HttpHandler> GuardHttp(edge::HttpHandler& /*next*/) {
    return nullptr;
  }
  // Spawns background work, on every node. The fibers are unwound when the node stops.
  virtual void Spawn(fiber::Scope& /*work*/) {}

  // Adds to /metrics.
  virtual void WriteMetrics(Fiber& /*fiber*/, edge::MetricText& /*text*/) {}
  // Runs before an online backup pins the state. An error fails the backup. Returns 0, or the
  // timestamp up to which this node has all transactions that span groups.
  virtual absl::StatusOr<int64_t> PrepareBackup(Fiber& /*fiber*/, MonoTime /*deadline*/) {
    return 0;
  }

  // Internal, like ModuleSpec::manages_groups: opens groups while the node runs.
  virtual replica::GroupManager* group_manager() { return nullptr; }
};

// What a starting module gets. It may keep the group and the environment, but not the host.
struct ModuleHost final {
  // Constructs T(host, arguments...), which the node then owns. Modules end in reverse order.
  template <typename T, typename... Arguments>
  T& Start(Arguments&&... arguments) const {
    auto owned = std::make_unique<T>(*this, std::forward<Arguments>(arguments)...);
    T& result = *owned;
    started.push_back(std::move(owned));
    return result;
  }

  Group group;
  runtime::Environment& environment;
  // Each of NodeOptions::more_groups starts the modules too, without pages, metrics and health.
  bool is_first_group;
  // The memory that the large responses of the client port may take together.
  size_t large_response_bytes;
  std::vector<std::unique_ptr<Module>>& started;
};

// The first group's state while a backup becomes a new cluster.
struct RestoredState final {
  machine::StoreTransaction& rows;
  ClusterId cluster;                               // the new id, which can seed epochs
  uint32_t protocol_version;                       // which every member of the new cluster knows
  std::function<void(const std::string&)> report;  // takes a sentence for the operator
  // After a planned switch to a standby: the rows have all that clients of the old cluster have
  // seen.
  bool is_lossless = false;
};

// What a node knows of a module before it starts. A restore uses it without starting the module.
// Every field is optional.
struct ModuleSpec final {
  using MakeMachine = std::function<std::unique_ptr<machine::StateMachine>()>;

  // Starts the module, or several that know each other. Does not suspend.
  std::function<void(const ModuleHost&)> start{};
  // The state machine of the node's first group. A node has one module with it, so this module
  // replaces an earlier one.
  MakeMachine make_machine{};
  // Further groups, for Group::Of. The first group has the id 1. All members need the same ones.
  std::map<GroupId, MakeMachine> groups{};
  // Names the service in backups. Serve and Node use NodeService::name instead.
  std::string service{};
  // May change the rows after a restore. Every member runs it, so it must be deterministic. An
  // error fails the restore. May suspend.
  std::function<absl::Status(Fiber&, const RestoredState&)> finish_restore{};
  // The client port serves only the handlers of ServeHttp, over HTTP/1.1: no gRPC and no pages.
  bool is_http_only = false;
  // With `is_http_only`: returns the response that refuses a backup or an admin call, or nothing to
  // allow it. Without it, they need the admin token. May suspend.
  std::function<std::optional<edge::HttpResponse>(Fiber&, const edge::HttpRequest&)>
      authorize_admin{};
  // Programs before protocol 7, which know no state machine versions, may be members even of a new
  // cluster. With such a founder, groups begin at version 1, so the module runs
  // Group::RaiseFirstVersion.
  bool predates_versions = false;
  bool manages_groups = false;
};

// Appends to the node's modules.
void AddModule(replica::NodeOptions& node, ModuleSpec spec);

// The same for a module that needs only `start`. Copies the arguments.
template <typename T, typename... Arguments>
void AddModule(replica::NodeOptions& node, Arguments... arguments) {
  AddModule(node, {.start = [=](const ModuleHost& host) { host.Start<T>(arguments...); }});
}

// Adds a module that only runs `task` in a fiber of every node, with the first group.
using NodeTask = std::function<void(Fiber&, const Group&, runtime::Environment&)>;
void AddTask(replica::NodeOptions& node, NodeTask task);

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_MODULE_H_
