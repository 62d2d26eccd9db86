#include "sim/scenario/stage.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/base/check.h"
#include "sim/cluster/simulated_store.h"
#include "sim/scenario/scenario_workload.h"

namespace lockstep::sim {
namespace {

class ServiceOnly final : public Workload {
 public:
  explicit ServiceOnly(std::function<void(replica::NodeOptions&)> configure)
      : configure_(std::move(configure)) {}

  void Configure(replica::NodeOptions& options) override { configure_(options); }
  void RunClient(Fiber&, runtime::Environment&, const ClientPlan&) override {}
  std::optional<checkers::Violation> Check() override { return std::nullopt; }
  uint64_t invoked() const override { return 0; }
  uint64_t completed() const override { return 0; }

 private:
  const std::function<void(replica::NodeOptions&)> configure_;
};

}  // namespace

Stage::Stage(World& world, Script& script, std::string oracle)
    : world_(world), script_(script), oracle_(std::move(oracle)), network_(world) {}

Stage::~Stage() {
  for (SimNode& host : hosts_) host.Kill();
}

Cluster& Stage::AddCluster(ClusterShape shape,
                           std::function<void(replica::NodeOptions&)> configure) {
  CHECK(!cluster_ && hosts_.empty()) << "the hosts use the network of the only cluster";
  shape.clients = 0;
  const std::vector<Workload*> service = {&script_.Make<ServiceOnly>(std::move(configure))};
  return cluster_.emplace(world_, shape, service, OpenSimulatedRocks);
}

SimNode& Stage::AddHost(const SimNode::Options& options) {
  return hosts_.emplace_back(world_, network(), options);
}

void Stage::Boot(SimNode& host, Program program) {
  programs_[host.id()] = std::move(program);
  host.Boot([this, &host](Fiber& fiber, runtime::Environment& environment) {
    Judge(host, programs_.at(host.id())(fiber, environment));
  });
}

void Stage::BootLater(SimNode& host, Duration down) {
  constexpr uint64_t kBriefNs = 1'000'000;
  const uint64_t ns =
      world_.draws().Given("nemesis.down", KeyOf(host.id().value(), host.incarnation()),
                           static_cast<uint64_t>(down.count()), kBriefNs);
  After(host, Duration(ns), [this, &host] {
    if (host.state() == SimNode::State::kOff) Boot(host, programs_.at(host.id()));
  });
}

void Stage::After(const SimNode& host, Duration delay, std::function<void()> run) {
  world_.After(delay, {host.id(), EventKind::kNemesis, 0}, std::move(run));
}

void Stage::PlanFault(Stream stream, const SimNode& host, Duration delay,
                      std::function<void()> strike) {
  Draws& draws = world_.draws();
  const uint64_t target = host.id().value();
  uint64_t& planned = planned_[KeyOf(stream.id(), target)];
  uint64_t at = 0;
  do {
    at = draws.Given(stream, target, static_cast<uint64_t>((world_.now() + delay).ns), 0);
    ++planned;
  } while (at == 0 && planned < draws.ReplayEnd(stream, target));
  if (at == 0) return;
  const Duration left = VirtualTime{static_cast<int64_t>(at)} - world_.now();
  After(host, std::max(left, Duration(0)),
        [this, key = KeyOf(stream.id(), target, planned), run = std::move(strike)] {
          striking_ = key;
          if (!is_healed()) run();
          striking_ = 0;
        });
}

bool Stage::Happens(Stream stream, bool drawn) {
  return world_.draws().Given(stream, striking_, drawn ? 1 : 0, 0) != 0;
}

uint64_t Stage::Choose(Stream stream, base::SequentialRandom& random, uint64_t bound) {
  return std::min(world_.draws().Given(stream, striking_, random.Below(bound), 0), bound - 1);
}

bool Stage::TakesTurn(uint64_t client) {
  return world_.draws().Given("client.turn", client, ++turns_, 0) != 0;
}

bool Stage::RunUntil(VirtualTime limit, absl::FunctionRef<bool()> done, Duration step) {
  while (!has_failed() && world_.now() < limit) {
    if (done()) return true;
    world_.RunUntil(std::min(limit, world_.now() + step));
    if (cluster_) cluster_->CheckOutages();
    if (cluster_ && cluster_->oracle().violation()) script_.Report(*cluster_->oracle().violation());
    if (after_step_) after_step_();
  }
  return !has_failed() && done();
}

void Stage::RunFor(Duration duration) {
  RunUntil(world_.now() + duration, [] { return false; });
}

void Stage::Await(Duration most, const std::string& complaint, absl::FunctionRef<bool()> done,
                  Duration step) {
  if (!RunUntil(world_.now() + most, done, step)) Fail(complaint);
}

void Stage::Heal() {
  script_.Heal();
  world_.rates().power_loss_in_operation_ppm = 0;
  if (cluster_) cluster_->Heal();
}

void Stage::Fail(const std::string& verdict, const std::string& where) {
  if (verdict.empty()) return;
  // A verdict may quote any bytes.
  script_.Report({oracle_,
                  absl::StrReplaceAll(absl::CHexEscape(verdict), {{"\\\"", "\""}, {"\\'", "'"}}),
                  absl::StrCat(where, ", turn ", turns_)});
}

void Stage::Judge(SimNode& host, const absl::Status& status) {
  if (status.ok() || !host.process().alive()) return;
  // The code comes last, because the first clause tells failures apart.
  Fail(absl::StrCat(status.message(), " (", absl::StatusCodeToString(status.code()), ")"),
       host.name());
}

void Stage::Count(const marks::Mark& mark, uint64_t times) {
  if (times > 0) world_.marks()[mark.name] += times;
}

RunOptions Directed(std::string oracle, const FaultProfile& profile,
                    std::function<void(Stage&)> direct) {
  ScenarioPlan plan;
  plan.oracle = std::move(oracle);
  plan.direct = std::move(direct);
  RunOptions options;
  options.profile = profile;
  options.nodes = 0;
  options.make_workload = [plan](World& world) { return MakeScenarioWorkload(world, plan); };
  return options;
}

}  // namespace lockstep::sim
