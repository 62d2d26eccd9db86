#include "sim/scenario/scenario_workload.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/calls/call_format.h"
#include "framework/edge/host_names.h"
#include "framework/replica/group_build.h"
#include "framework/service/request_generator.h"
#include "framework/service/slots/slot_map.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/run_hooks.h"
#include "sim/node_clock.h"
#include "sim/scenario/extra_hosts.h"
#include "sim/scenario/handler_drill.h"
#include "sim/scenario/message_key.h"
#include "sim/scenario/observed_machine.h"
#include "sim/scenario/pending_work.h"
#include "sim/scenario/protocol_run.h"
#include "sim/scenario/service_upgrade.h"
#include "sim/scenario/stage.h"

namespace lockstep {
namespace sim {
// The model needs a result as the state machine gave it.
struct MachineResult final {
  std::string bytes;
};
}  // namespace sim

template <>
absl::StatusOr<sim::MachineResult> Request<sim::MachineResult>::Decode(std::string_view result) {
  return sim::MachineResult{std::string(result)};
}

}  // namespace lockstep

namespace lockstep::sim {
namespace {

// The last digits of Turn::id are the client.
constexpr uint64_t kClientsMax = 1000;
constexpr uint64_t kCallsToJudgeTokens = 50;
constexpr uint64_t kRefusalsOfOneToken = 20;
constexpr uint64_t kLostAnswersPpm = 250'000;
constexpr uint64_t kSharedDrawsMax = 6;
constexpr uint64_t kCommandsPerRepeat = 10;
// Longer than a healed cluster takes to commit.
constexpr Duration kBusyPeriodMax = Milliseconds(100);
constexpr uint64_t kOldBuild = 1;
constexpr uint64_t kNewBuild = 2;

// As `Serve` does, so that the members compare their outcomes.
void SetBuild(replica::ReplayOptions& replay, uint64_t build) {
  replay.is_guarded = true;
  replay.build = build;
  // Otherwise a member waits for the other program after an unclean stop, or for a member that
  // never returns. Recorded outcomes are still compared.
  replay.accepted = {replica::BuildToken(build)};
}

bool BlamesCall(const absl::Status& status) {
  return absl::IsInternal(status) || absl::IsInvalidArgument(status) ||
         absl::IsOutOfRange(status) || absl::IsNotFound(status) || absl::IsAlreadyExists(status) ||
         absl::IsUnknown(status);
}

class ScenarioWorkload final : public Workload, private RunHooks {
 public:
  ScenarioWorkload(World& world, ScenarioPlan plan)
      : world_(world), plan_(std::move(plan)), script_(plan_.setups, plan_.service != nullptr) {
    if (plan_.service == nullptr) return;
    model_.emplace(script_, plan_, TrueWallTime(world));
    script_.set_answer_loss([this] {
      const bool has_faults = !script_.is_healed() && (world_.rates().kill_every_ns > 0 ||
                                                       world_.rates().partition_every_ns > 0);
      return world_.draws().Chance("mock.answer_lost", 0, has_faults ? kLostAnswersPpm : 0);
    });
    script_.set_peeker(std::bind_front(&ServiceModel::Peek, &*model_));
    if (plan_.drills_handlers && model_->handlers()) drill_.emplace(world, *model_);
    if (script_.parts().actions.empty() && model_->handlers())
      generator_.emplace(*model_->handlers());
  }

  void Configure(replica::NodeOptions& options) override {
    const bool is_old = plan_.old_service != nullptr &&
                        !(upgrade_ && upgrade_->IsNew(options.client_listen.front()));
    // Clients need the newest protocol, also while a node is down.
    options.protocol_version_max = wire::kProtocolVersion;
    options.assumed_protocol_version = wire::kProtocolVersion;
    options.is_new_cluster = true;
    options.divergence_check_interval = replica::NodeOptions().divergence_check_interval;
    if (plan_.old_service != nullptr) options.initial_machine_version = model_->first_version();
    if (has_two_programs()) SetBuild(options.replay, is_old ? kOldBuild : kNewBuild);
    (is_old ? plan_.old_service : plan_.service)->Configure(options);
    const WriteWitness witness{&world_, options.client_listen.front()};
    options.make_machine = [this, witness, make = options.make_machine] {
      return ObserveMachine(make(), *model_, 0, witness, faults());
    };
    if (!HostsGroups()) return;
    // So that clients find the leaders of the slots.
    options.name = std::string(edge::WithoutPort(options.client_listen.front()));
    options.client_urls = {"http://" + options.client_listen.front()};
    options.describe_hosted = [this, witness, describe = options.describe_hosted](
                                  const replica::HostedGroup& group,
                                  runtime::Environment& environment) {
      absl::StatusOr<replica::HostedService> hosted = describe(group, environment);
      if (hosted.ok())
        hosted->machine =
            ObserveMachine(std::move(hosted->machine), *model_,
                           service::SlotSpec::Of(group).value().slot, witness, faults());
      return hosted;
    };
  }

  bool HostsGroups() const override { return model_ && model_->slots() > 0; }
  bool PlacesGroups() const override { return HostsGroups(); }
  bool ChecksRecovery() const override { return HostsGroups() || plan_.check_recovered; }

  void RunClient(Fiber& fiber, runtime::Environment& environment, const ClientPlan& plan) override;
  bool HasFailed() const override { return script_.violation().has_value(); }
  std::optional<checkers::Violation> Check() override {
    script_.CheckAlways();
    if (model_) model_->Close();
    if (drill_ && drill_->violation()) script_.Report(*drill_->violation());
    // A shrunk run may have only the calls that are meant to be refused.
    if (completed_ == 0 && invoked_ >= kCallsToJudgeTokens && !is_refused_.empty() &&
        std::ranges::all_of(is_refused_, [](const auto& one) { return one.second; })) {
      script_.Report({"setup",
                      "the service refuses every caller; set a token with Scenario::client_options "
                      "or Turn::UseToken",
                      "test"});
    }
    if (!was_default_token_accepted_ &&
        std::min(default_token_refusals_, completed_) >= kRefusalsOfOneToken) {
      script_.Report(
          {"setup", "the service never accepts the token of Scenario::client_options", "test"});
    }
    return WithDoubt(script_.violation());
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

  EffectFaults* faults() { return drill_ ? &drill_->faults() : nullptr; }
  bool has_two_programs() const {
    return plan_.old_service != nullptr && plan_.old_service != plan_.service;
  }
  // A test's own checks see only the consequences of a call that was not sent.
  std::optional<checkers::Violation> WithDoubt(std::optional<checkers::Violation> violation) {
    if (violation && drill_ && !faults()->doubt().empty()) {
      absl::StrAppend(&violation->verdict, "; an outbox call got FAILED_PRECONDITION before (",
                      faults()->doubt(), "). ", kNameKeysAdvice);
    }
    return violation;
  }
  void Start(Cluster& cluster, const RunOptions& options) override {
    cluster.oracle().ExpectEqualWrites();
    // The cluster's verdict comes first, and it would not name the cause.
    for (uint32_t slot = 0; slot <= model_->slots(); ++slot) {
      model_->group(slot).set_on_changed_program(
          [&cluster](const checkers::Violation& found) { cluster.oracle().Report(found); });
    }
    hosts_.emplace(world_, cluster, script_);
    if (drill_) drill_->faults().Plan(options.profile);
    if (model_->handlers()) work_.emplace(*model_, world_, options);
    if (plan_.old_service != nullptr) upgrade_.emplace(world_, cluster, options.horizon);
  }
  void Look() override {
    script_.CheckAlways();
    NoteBackgroundWork();
    if (work_) work_->Look();
  }
  void GoFresh() override { hosts_->PlanFaults(); }
  void Heal() override {
    script_.Heal();
    hosts_->Heal();
  }
  std::optional<checkers::Violation> Pending() override {
    if (upgrade_ && !upgrade_->has_replaced_all())
      return {{"liveness", "the upgrade has not reached all nodes", "cluster"}};
    // The test's own verdict says more than that a message is missing.
    std::optional<checkers::Violation> work = work_ ? work_->Pending() : std::nullopt;
    if (auto own = script_.Pending()) return WithDoubt(std::move(own));
    if (work) return work;
    // The outages have been timed by now.
    if (plan_.drills_handlers && world_.rates().outage_checks != 0 && !MustRest())
      world_.rates().outage_checks = 0;
    return std::nullopt;
  }
  // Whether the oracle "at rest" applies to a user's service.
  bool MustRest() {
    // With a fast timer, each of the oracle's looks can fall on a pending proposal.
    NoteBackgroundWork();
    const bool is_busy = world_.now() < busy_until_;
    // A server of the user's may keep a connection after its client has gone, as in a long poll.
    return !Exempts(is_busy, {"exemption.service_never_rests"}) &&
           !Exempts(has_own_connections_, {"exemption.own_connections"});
  }
  void NoteBackgroundWork() {
    uint64_t commands = 0;
    for (uint32_t slot = 0; slot <= model_->slots(); ++slot)
      commands += model_->group(slot).background_commands();
    if (std::exchange(background_commands_, commands) != commands)
      busy_until_ = world_.now() + kBusyPeriodMax;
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
  std::optional<ServiceModel> model_;                   // of the service, if there is one
  std::optional<PendingWork> work_;                     // of a typed service
  std::optional<service::RequestGenerator> generator_;  // for a typed service without actions
  std::optional<HandlerDrill> drill_;
  std::optional<ExtraHosts> hosts_;
  std::optional<ServiceUpgrade> upgrade_;
  std::optional<Stage> stage_;
  std::map<std::string, bool> is_refused_;  // by token: whether that has ever happened
  bool was_default_token_accepted_ = false;
  bool has_own_connections_ = false;  // an action has used its client's network
  uint64_t background_commands_ = 0;
  VirtualTime busy_until_;
  uint64_t default_token_refusals_ = 0;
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
      shared_draws_ = 0;
      think = Nanoseconds(static_cast<int64_t>(Below(think_max_ns + 1)));
      // The clients of a burst draw the same first numbers, and so choose the same object.
      shared_ = base::SequentialRandom(plan_.turns->burst_seed());
      shared_draws_ = plan_.turns->burst_seed() / 2 % (kSharedDrawsMax + 1);
      sent_in_turn_ = 0;
      token_ = run_.script_.client_options().token;
      if (!actions.empty()) actions[Below(actions.size())](*this);
      if (run_.generator_ && run_.generator_->has_methods()) SendGenerated();
      // Whether another protocol answered is up to the test's own checks.
      if (!clients_.empty() || (actions.empty() && run_.script_.parts().hosts.empty())) continue;
      ++run_.invoked_;
      ++run_.completed_;
    }
    while (repeats_.size() > 0) fiber_.SleepFor(Milliseconds(100));
  }

  uint64_t Below(uint64_t bound) override {
    CHECK_GT(bound, 0u) << "Turn::Below needs a positive bound";
    if (shared_draws_ == 0) return random_.Below(bound);
    --shared_draws_;
    return shared_.Below(bound);
  }
  uint32_t client() const override { return plan_.index; }
  uint64_t id() const override { return (plan_.turns->number() + 1) * kClientsMax + plan_.index; }
  void UseToken(std::string token) override { token_ = std::move(token); }
  Fiber& fiber() override { return fiber_; }
  runtime::Environment& environment() override {
    run_.has_own_connections_ = true;
    return environment_;
  }

  absl::StatusOr<std::string> Send(const Operation& operation) override {
    CHECK(run_.plan_.service != nullptr) << "Turn::Send needs a simulation with a service";
    Client& client = Connect();
    run_.is_refused_.try_emplace(token_);
    const uint64_t call = ++run_.invoked_;
    const World& world = run_.world_;
    const CallText& text = run_.model_->group(0).text();
    run_.model_->OnCall(call, operation,
                        absl::StrCat("c", plan_.index + 1, " called at ", world.now().ns), token_);
    if (plan_.recorder != nullptr) {
      const std::string words = operation.is_query
                                    ? text.Request(operation.bytes)
                                    : run_.model_->group(0).Describe(operation.bytes);
      const std::vector<std::string> keys = operation.key && !text.Decodes(operation.bytes)
                                                ? std::vector{*operation.key}
                                                : text.Keys(operation.bytes);
      plan_.recorder->OnInvoked(world.now(), {call, plan_.index, "", words, keys,
                                              operation.is_query ? "" : operation.bytes});
    }
    const Request<MachineResult> request{operation.is_query, operation.bytes, operation.key};
    const uint64_t number = KeyOf(id(), sent_in_turn_++);
    const std::optional<Duration> repeat =
        !operation.is_query && MayRepeat() ? plan_.turns->DrawRepeat(number) : std::nullopt;
    const CallOptions options{.idempotency_key = repeat ? absl::StrCat("repeated-", number) : ""};
    const auto result = client.Call(fiber_, request, options);
    if (repeat) Repeat(*repeat, request, options, result);
    if (run_.plan_.judges_refusals && BlamesCall(result.status())) {
      run_.script_.Report(
          {"valid request", "a node refuses it: " + result.status().ToString(), "client"});
    }
    absl::StatusOr<std::string> answer =
        result.ok() ? absl::StatusOr<std::string>(result->bytes) : result.status();
    run_.model_->OnReturn(call, answer);
    if (answer.ok()) ++run_.completed_;
    if (!token_.empty() && token_ == run_.script_.client_options().token) {
      run_.was_default_token_accepted_ |= answer.ok();
      run_.default_token_refusals_ += absl::IsUnauthenticated(answer.status()) ? 1 : 0;
    }
    run_.is_refused_[token_] |=
        absl::IsUnauthenticated(answer.status()) || absl::IsPermissionDenied(answer.status());
    if (plan_.recorder != nullptr) {
      plan_.recorder->OnReturned(world.now(), call,
                                 answer.ok() ? text.Result(operation.bytes, *answer) : "");
    }
    return answer;
  }

 private:
  bool MayRepeat() const {
    if (run_.plan_.may_repeat) return run_.plan_.may_repeat(token_);
    const auto& handlers = run_.model_->handlers();
    return !handlers || handlers->Authenticator() == nullptr;
  }

  // The model has counted one call, so it fails the run if the copy takes effect too.
  void Repeat(Duration pause, const Request<MachineResult>& request, const CallOptions& options,
              const absl::StatusOr<MachineResult>& first) {
    Client::Options copy = run_.script_.client_options();
    copy.token = token_;
    copy.discovers_members = false;
    copy.endpoints = {plan_.endpoints[static_cast<size_t>(pause.count()) % plan_.endpoints.size()]};
    repeats_.Spawn("client.repeat", [=, this](Fiber& fiber) {
      fiber.SleepFor(pause);
      const auto second = Client(environment_, copy).Call(fiber, request, options);
      if (!first.ok() || !second.ok() || IsWaitingResult(first->bytes)) return;
      marks::Reach({"client.command_repeated"});
      if (first->bytes == second->bytes) return;
      const CallText& text = run_.model_->group(0).text();
      run_.script_.Report(
          {"exactly once",
           absl::StrCat("a repeated command has another answer: ", text.Request(request.bytes),
                        " returned ", text.Result(request.bytes, first->bytes), " and then ",
                        text.Result(request.bytes, second->bytes)),
           "client"});
    });
  }

  void SendGenerated() {
    const Operation operation =
        run_.generator_->Generate([this](uint64_t bound) { return Below(bound); });
    if (const auto result = Send(operation); result.ok())
      run_.generator_->Learn(operation.bytes, *result);
    // As a user who clicks twice.
    if (!run_.drill_ || operation.is_query || Below(kCommandsPerRepeat) > 0 ||
        !Send(operation).ok())
      return;
    run_.drill_->tally().Count({OutcomeTally::Kind::kMethod,
                                std::string(service::SplitRequest(operation.bytes).method),
                                Met::kRepeat});
  }

  // Clients begin at different nodes, so that followers get calls, too.
  Client& Connect() {
    if (const auto known = clients_.find(token_); known != clients_.end()) return known->second;
    Client::Options options = run_.script_.client_options();
    options.token = token_;
    // The others have the nodes forward their calls.
    options.discovers_members &= plan_.index % 2 == 0;
    options.endpoints = plan_.endpoints;
    std::ranges::rotate(options.endpoints,
                        options.endpoints.begin() + plan_.index % std::ssize(plan_.endpoints));
    return clients_.try_emplace(token_, environment_, std::move(options)).first->second;
  }

  ScenarioWorkload& run_;
  Fiber& fiber_;
  runtime::Environment& environment_;
  const ClientPlan& plan_;
  base::SequentialRandom random_{0};
  std::string token_;
  std::map<std::string, Client> clients_;  // by token
  base::SequentialRandom shared_{0};
  uint64_t shared_draws_ = 0;  // that are left
  uint64_t sent_in_turn_ = 0;
  fiber::Scope repeats_{environment_.scheduler};
};

void ScenarioWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                 const ClientPlan& plan) {
  if (model_ && !plan.clocks.leases_hold) model_->AllowStaleReads();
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
