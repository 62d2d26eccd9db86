// Workload: what a simulated cluster serves, what its clients do, and whether they were told the
// truth. One for each group; written by the author of the service.
#ifndef LOCKSTEP_SIM_CLUSTER_WORKLOAD_H_
#define LOCKSTEP_SIM_CLUSTER_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "checkers/violation.h"
#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/node/node.h"
#include "framework/runtime/environment.h"
#include "sim/cluster/client_turns.h"
#include "sim/recorder.h"

namespace lockstep::sim {

// What clocks may do in a universe, for services that measure time.
struct ClockBudget final {
  // No two nodes' clocks differ in speed by more than the product was told, and none stands still:
  // reads by lease have to be linearizable. (Without leases: they are anyway.)
  bool leases_hold = true;
  int64_t drift_ppm = 0;  // of any clock, at most
  bool freezes = false;   // monotonic clocks stand still now and then
};

// One client of a universe.
struct ClientPlan final {
  uint32_t index = 0;
  uint64_t seed = 0;                        // for what it asks
  std::vector<runtime::Address> endpoints;  // the nodes' client ports
  Duration think_time;                      // mean pause between two operations
  // The time of the universe, which no clock of a node shows: for histories.
  std::function<int64_t()> universe_ns;
  ClockBudget clocks;
  // Nothing is broken, and nodes stop in good order only: every request has to be answered, unless
  // etcd's client would send it again by itself.
  bool nothing_fails = false;
  // Disks are full now and then: all that is written may be refused.
  bool disks_fill = false;
  // Whether to go on: false once the universe has other plans.
  std::function<bool()> go_on;
  // When to act, for clients whose operations a replay may leave out one by one. Clients that only
  // ask `go_on` work too; a failure of theirs shrinks less far.
  ClientTurns* turns = nullptr;
  // Null unless somebody records: then tell it each operation.
  Recorder* recorder = nullptr;
  // The nodes' limits are far above this load: only a fault can make them refuse a request.
  bool has_room = false;
};

class RunHooks;

class Workload {
 public:
  virtual ~Workload() = default;

  // Fills in what the service is: make_machine and, if it has its own API, add_services.
  // Each group has its own workload. Settings of the whole node come from the first one.
  virtual void Configure(replica::NodeOptions& options) = 0;
  // One client's life; returns when plan.go_on() says no. May suspend.
  virtual void RunClient(Fiber& fiber, runtime::Environment& environment,
                         const ClientPlan& plan) = 0;
  // Called for each command entry of the group's log, in order, when the first replica applies it.
  // A retried command has several entries; the later ones have the first result or an empty one.
  // The views are valid only during the call. Must not suspend.
  virtual void OnApplied(std::string_view /*command*/, std::string_view /*result*/) {}
  // Whether the service opens groups at run time (framework/node/group_host.h). The universe then
  // adds no groups of its own, and checks the hosted ones like the first.
  virtual bool HostsGroups() const { return false; }
  // Whether those groups may be on only three of the nodes. Then every node is healed in the end.
  virtual bool PlacesGroups() const { return false; }
  // As OnApplied, for those groups.
  virtual void OnAppliedIn(GroupId /*group*/, std::string_view /*command*/,
                           std::string_view /*result*/) {}
  // Whether clients' requests make the members agree on a newer protocol. A rolling upgrade then
  // takes no node back to the older program, which would refuse to start.
  virtual bool RaisesProtocol() const { return false; }
  // Returns the metadata with which the operator may change members at the channel's node. For
  // services that have users. May suspend; the channel is valid only during the call.
  virtual edge::Metadata LogInOperator(Fiber& /*fiber*/, edge::GrpcChannel& /*channel*/) {
    return {};
  }
  // Whether what was recorded so far is certainly wrong. Asked now and then while the run goes on;
  // it ends then, and Check says what is wrong.
  virtual bool HasFailed() const { return false; }
  // Called once, after the last client has returned and the cluster is whole again, or when
  // HasFailed says so: the verdict on everything that was recorded.
  virtual std::optional<checkers::Violation> Check() = 0;
  // Whether CheckRecovered has checks of its own. Then every run that can ends with a recovery.
  virtual bool ChecksRecovery() const { return PlacesGroups(); }
  // Some runs end with a recovery from one node's disk or backup (recovery_drill.h). This is then
  // called with the client port of the new cluster's only node; an error fails the run. OnApplied
  // does not see that cluster. May suspend.
  virtual absl::Status CheckRecovered(Fiber& /*fiber*/, runtime::Environment& /*environment*/,
                                      const runtime::Address& /*endpoint*/) {
    return absl::OkStatus();
  }

  // Operations that were invoked, and those with a known outcome.
  virtual uint64_t invoked() const = 0;
  virtual uint64_t completed() const = 0;

  // For lockstep::Simulation. A workload that wraps another one forwards it.
  virtual RunHooks* hooks() { return nullptr; }
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_WORKLOAD_H_
