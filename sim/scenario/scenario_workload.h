// The workload of a lockstep::Simulation: joins script, model, hosts and upgrade to one run.
#ifndef LOCKSTEP_SIM_SCENARIO_SCENARIO_WORKLOAD_H_
#define LOCKSTEP_SIM_SCENARIO_SCENARIO_WORKLOAD_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "lockstep/node_service.h"
#include "lockstep/scenario.h"
#include "sim/cluster/workload.h"

namespace lockstep::sim {

class Stage;
struct StartingState;

struct ScenarioPlan final {
  std::shared_ptr<const NodeService> service;      // null: the run has no cluster
  std::shared_ptr<const NodeService> old_service;  // null: it has no upgrade
  std::vector<std::function<void(Scenario&)>> setups;
  // For Workload::CheckRecovered; may be null.
  std::function<absl::Status(Fiber&, runtime::Environment&, const runtime::Address&)>
      check_recovered{};
  // See Directed in stage.h; may be null.
  std::function<void(Stage&)> direct{};
  std::string oracle{};
  std::shared_ptr<const StartingState> start{};  // null: the service begins empty
  // Whether a command with this token may arrive again with its idempotency key. Keys belong to a
  // principal, so by default that needs a service without authentication.
  std::function<bool(const std::string& token)> may_repeat{};
  // The framework may refuse a call only for its caller, its version, overload or a fault.
  bool judges_refusals = false;
  // Whether a typed service gets a HandlerDrill.
  bool drills_handlers = false;
};

std::unique_ptr<Workload> MakeScenarioWorkload(World& world, const ScenarioPlan& plan);

// What the service sets in default options. REQUIRES: it sets make_machine.
replica::NodeOptions OptionsOf(const NodeService& service);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_SCENARIO_SCENARIO_WORKLOAD_H_
