#include "sim/scenario/protocol_run.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/cluster/nemesis.h"
#include "sim/cluster/run_hooks.h"

namespace lockstep::sim {
namespace {

constexpr uint64_t kFirstClientId = 101;
constexpr uint64_t kClientCuts = 8;

// These faults know the files and the quorums of a Lockstep node.
void DropClusterFaults(FaultRates& rates) {
  rates.damage_every_ns = rates.misdirected_ppm = rates.lost_node_every_ns = 0;
  rates.disk_swap_every_ns = rates.states_given_up_every_ns = rates.siege_every_ns = 0;
  rates.core_only = 0;
}

class ProtocolRun final : public RunControl {
 public:
  ProtocolRun(World& world, const RunOptions& options, Script& script)
      : world_(world),
        options_(options),
        script_(script),
        network_(world),
        horizon_(Shrinkable("shape.horizon", options.horizon)) {}

  void Run(Workload& workload) {
    DropClusterFaults(world_.rates());
    StartHosts();
    for (uint32_t i = 0; i < options_.clients; ++i) StartClient(i, workload);
    nemesis_->Start();
    PlanClientCuts();
    RunWhile([&] { return elapsed() < horizon_ * 2 / 3; });
    if (script_.violation()) return;
    nemesis_->Heal();
    script_.Heal();
    RunWhile([&] { return elapsed() < horizon_ * 5 / 6; });
    clients_go_on_ = false;
    RunWhile([&] { return Pending() && elapsed() < horizon_ + options_.recovery_limit; });
    if (const auto pending = Pending()) script_.Report(*pending);
  }

  VirtualTime now() const override { return world_.now(); }
  void GoFresh(uint64_t salt) override {
    world_.GoFresh(salt, options_.profile);
    FitDisasters(world_.rates(), options_.horizon);
    DropClusterFaults(world_.rates());
    horizon_ = options_.horizon;
    nemesis_->PlanAfresh();
    PlanClientCuts();
  }
  uint64_t AbstractState() override {
    return static_cast<uint64_t>(std::ranges::count_if(hosts_, &SimNode::running));
  }

 private:
  Duration elapsed() const { return world_.now() - VirtualTime{}; }

  Duration Shrinkable(Stream stream, Duration usual) {
    const auto ns = static_cast<uint64_t>(usual.count());
    return Nanoseconds(static_cast<int64_t>(world_.draws().Given(stream, 0, ns, ns)));
  }

  void StartHosts() {
    std::vector<SimNode*> targets;
    for (const Script::Host& host : script_.parts().hosts) {
      targets.push_back(
          &hosts_.emplace_back(world_, network_,
                               SimNode::Options{.id = NodeId(targets.size() + 1),
                                                .host = host.name,
                                                .stack_bytes = options_.fiber_stack_bytes}));
    }
    const auto boot = [this](SimNode& node) {
      node.Boot(script_.parts().hosts[node.id().value() - 1].program);
    };
    nemesis_.emplace(world_, network_, targets, boot, [](SimNode&) {});
    for (SimNode& host : hosts_) {
      host.set_on_exit([this, &host] { nemesis_->BootLater(host, Script::kRestartPause); });
      boot(host);
    }
  }

  void StartClient(uint32_t index, Workload& workload) {
    ClientPlan plan;
    plan.index = index;
    plan.think_time = Seconds(options_.clients) / std::max(1u, options_.operations_per_second);
    plan.turns = &turns_.emplace_back(world_, index, [this] { return clients_go_on_; });
    clients_.emplace_back(
        world_, network_,
        SimNode::Options{NodeId(kFirstClientId + index), absl::StrCat("c", index + 1)});
    clients_.back().Boot([plan, &workload](Fiber& fiber, runtime::Environment& environment) {
      workload.RunClient(fiber, environment, plan);
    });
  }

  // The Nemesis cuts only links between hosts, but here clients may be part of the protocol.
  void PlanClientCuts() {
    ++plan_;
    const auto mean_ns = static_cast<int64_t>(world_.rates().partition_every_ns * kClientCuts);
    for (uint64_t cut = 0; cut < kClientCuts && !clients_.empty(); ++cut) {
      const VirtualTime when =
          world_.draws().Moment("nemesis.client_cut", cut, world_.now(), Nanoseconds(mean_ns));
      if (when <= world_.now()) continue;
      world_.At(when, {}, [this, cut, plan = plan_] {
        if (plan == plan_ && !script_.is_healed()) CutClient(cut);
      });
    }
  }

  void CutClient(uint64_t cut) {
    Draws& draws = world_.draws();
    const HostId client = clients_[cut % clients_.size()].host();
    const HostId host = hosts_[draws.Entropy("client_cut.host", cut) % hosts_.size()].host();
    network_.CutBoth(client, host);
    world_.After(draws.Exponential("nemesis.client_cut_lasts", cut, Seconds(1)), {},
                 [this, client, host] {
                   network_.Restore(client, host);
                   network_.Restore(host, client);
                 });
  }

  std::optional<checkers::Violation> Pending() const {
    const auto client = std::ranges::find_if(clients_, &SimNode::running);
    if (client == clients_.end()) return script_.Pending();
    return {{"liveness", "an action does not return after healing; does it set deadlines?",
             client->name()}};
  }

  void RunWhile(absl::FunctionRef<bool()> goes_on) {
    while (!script_.violation() && goes_on()) {
      if (options_.on_look) options_.on_look(*this);
      world_.RunFor(options_.look_interval);
      script_.CheckAlways();
    }
  }

  World& world_;
  const RunOptions& options_;
  Script& script_;
  SimNetwork network_;
  Duration horizon_;
  bool clients_go_on_ = true;
  uint64_t plan_ = 0;  // cuts of earlier plans do not happen
  std::optional<Nemesis> nemesis_;
  std::deque<ClientTurns> turns_;
  std::deque<SimNode> hosts_;
  std::deque<SimNode> clients_;
};

}  // namespace

void RunProtocol(World& world, const RunOptions& options, Script& script, Workload& workload) {
  if (!script.violation()) ProtocolRun(world, options, script).Run(workload);
}

}  // namespace lockstep::sim
