#include "sim/scenario/scenario_workload.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "sim/cluster/run_hooks.h"
#include "sim/scenario/answer_model.h"
#include "sim/scenario/extra_hosts.h"
#include "sim/scenario/observed_machine.h"
#include "sim/scenario/protocol_run.h"
#include "sim/scenario/service_upgrade.h"
#include "sim/scenario/stage.h"

namespace lockstep::sim {
namespace {

// The last digits of Turn::id are the client.
constexpr uint64_t kClientsMax = 1000;

class ScenarioWorkload final : public Workload, private RunHooks {
 public:
  ScenarioWorkload(World& world, ScenarioPlan plan)
      : world_(world), plan_(std::move(plan)), script_(plan_.setups, plan_.service != nullptr) {
    if (plan_.service != nullptr) AddToModel(*plan_.service);
    if (plan_.old_service != nullptr) AddToModel(*plan_.old_service);
  }

  void Configure(replica::NodeOptions& options) override {
    const bool is_old = plan_.old_service != nullptr &&
                        !(upgrade_ && upgrade_->IsNew(options.client_listen.front()));
    // Clients need the newest protocol, also while a node is down.
    options.protocol_version_max = wire::kProtocolVersion;
    options.assumed_protocol_version = wire::kProtocolVersion;
    options.is_new_cluster = true;
    options.divergence_check_interval = replica::NodeOptions().divergence_check_interval;
    if (plan_.old_service != nullptr) options.initial_machine_version = oldest_version_;
    (is_old ? plan_.old_service : plan_.service)->Configure(options);
    options.make_machine = [this, make = options.make_machine] {
      return ObserveMachine(make(), model_);
    };
  }

  void RunClient(Fiber& fiber, runtime::Environment& environment, const ClientPlan& plan) override;
  bool HasFailed() const override { return script_.violation().has_value(); }
  std::optional<checkers::Violation> Check() override {
    script_.CheckAlways();
    model_.Close();
    return script_.violation();
  }
  absl::Status CheckRecovered(Fiber& fiber, runtime::Environment& environment,
                              const runtime::Address& endpoint) override {
    return plan_.check_recovered ? plan_.check_recovered(fiber, environment, endpoint)
                                 : absl::OkStatus();
  }
  uint64_t invoked() const override { return invoked_; }
  uint64_t completed() const override { return completed_; }
  RunHooks* hooks() override { return this; }

 private:
  class ClientTurn;

  void AddToModel(const NodeService& service) {
    const replica::NodeOptions options = OptionsOf(service);
    auto machine = options.make_machine();
    if (machine->HighestMachineVersion() > oldest_version_) {
      script_.Report(
          {"setup", "the service of UpgradeFrom has the higher version; swap the two", "test"});
    }
    oldest_version_ = machine->HighestMachineVersion();
    model_.AddMachine(std::move(machine), options.fiber_stack_bytes);
  }

  void Start(Cluster& cluster, const RunOptions& options) override {
    cluster.oracle().ExpectEqualWrites();
    hosts_.emplace(world_, cluster, script_);
    if (plan_.old_service != nullptr) upgrade_.emplace(world_, cluster, options.horizon);
  }
  void Look() override { script_.CheckAlways(); }
  void GoFresh() override { hosts_->PlanFaults(); }
  void Heal() override {
    script_.Heal();
    hosts_->Heal();
  }
  std::optional<checkers::Violation> Pending() override {
    if (!upgrade_ || upgrade_->has_replaced_all()) return script_.Pending();
    return {{"liveness", "the upgrade has not reached all nodes", "cluster"}};
  }
  void Stop() override {
    upgrade_.reset();
    hosts_.reset();
  }
  std::optional<checkers::Violation> RunWithoutCluster(const RunOptions& options) override {
    if (plan_.direct) {
      plan_.direct(stage_.emplace(world_, script_, plan_.oracle));
      invoked_ = completed_ = stage_->turns();
    } else {
      script_.CheckWithoutService();
      RunProtocol(world_, options, script_, *this);
    }
    return script_.violation();
  }

  World& world_;
  const ScenarioPlan plan_;
  Script script_;
  AnswerModel model_{script_};
  std::optional<ExtraHosts> hosts_;
  std::optional<ServiceUpgrade> upgrade_;
  std::optional<Stage> stage_;
  uint32_t oldest_version_ = UINT32_MAX;
  uint64_t invoked_ = 0;
  uint64_t completed_ = 0;
};

// One client. It is the Turn that each of its actions gets.
class ScenarioWorkload::ClientTurn final : public Turn {
 public:
  ClientTurn(ScenarioWorkload& run, Fiber& fiber, runtime::Environment& environment,
             const ClientPlan& plan)
      : run_(run), fiber_(fiber), environment_(environment), plan_(plan) {}

  void RunAll() {
    const auto& actions = run_.script_.parts().actions;
    const auto think_max_ns = 2 * static_cast<uint64_t>(plan_.think_time.count());
    for (Duration think(0); plan_.turns->Await(fiber_, think);) {
      random_ = plan_.turns->Random();
      think = Nanoseconds(static_cast<int64_t>(Below(think_max_ns + 1)));
      if (!actions.empty()) actions[Below(actions.size())](*this);
      // Whether another protocol answered is up to the test's own checks.
      if (client_ || (actions.empty() && run_.script_.parts().hosts.empty())) continue;
      ++run_.invoked_;
      ++run_.completed_;
    }
  }

  uint64_t Below(uint64_t bound) override {
    CHECK_GT(bound, 0u) << "Turn::Below needs a positive bound";
    return random_.Below(bound);
  }
  uint32_t client() const override { return plan_.index; }
  uint64_t id() const override { return (plan_.turns->number() + 1) * kClientsMax + plan_.index; }
  Fiber& fiber() override { return fiber_; }
  runtime::Environment& environment() override { return environment_; }

  absl::StatusOr<std::string> Send(const Operation& operation) override {
    CHECK(run_.plan_.service != nullptr) << "Turn::Send needs a simulation with a service";
    if (!client_) Connect();
    const uint64_t call = ++run_.invoked_;
    const World& world = run_.world_;
    run_.model_.OnCall(call, operation,
                       absl::StrCat("c", plan_.index + 1, " called at ", world.now().ns));
    if (plan_.recorder != nullptr) {
      const std::string words =
          operation.is_query ? ShowBytes(operation.bytes) : run_.model_.Describe(operation.bytes);
      plan_.recorder->OnInvoked(world.now(), {call, plan_.index, "", words, {}, ""});
    }
    absl::StatusOr<std::string> answer = operation.is_query
                                             ? client_->Query(fiber_, operation.bytes)
                                             : client_->Propose(fiber_, operation.bytes);
    run_.model_.OnReturn(call, answer);
    if (answer.ok()) ++run_.completed_;
    if (plan_.recorder != nullptr) {
      plan_.recorder->OnReturned(world.now(), call, answer.ok() ? ShowBytes(*answer) : "");
    }
    return answer;
  }

 private:
  // Clients begin at different nodes, so that followers get calls, too.
  void Connect() {
    Client::Options options = run_.script_.client_options();
    options.endpoints = plan_.endpoints;
    std::ranges::rotate(options.endpoints,
                        options.endpoints.begin() + plan_.index % std::ssize(plan_.endpoints));
    client_.emplace(environment_, std::move(options));
  }

  ScenarioWorkload& run_;
  Fiber& fiber_;
  runtime::Environment& environment_;
  const ClientPlan& plan_;
  base::SequentialRandom random_{0};
  std::optional<Client> client_;
};

void ScenarioWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                 const ClientPlan& plan) {
  if (!plan.clocks.leases_hold) model_.AllowStaleReads();
  ClientTurn(*this, fiber, environment, plan).RunAll();
}

}  // namespace

std::unique_ptr<Workload> MakeScenarioWorkload(World& world, const ScenarioPlan& plan) {
  return std::make_unique<ScenarioWorkload>(world, plan);
}

replica::NodeOptions OptionsOf(const NodeService& service) {
  replica::NodeOptions options;
  service.Configure(options);
  CHECK(options.make_machine != nullptr)
      << "the service " << service.name() << " sets no make_machine";
  return options;
}

}  // namespace lockstep::sim
