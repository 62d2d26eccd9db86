#include "workloads/documents/memory_universe.h"

#include <algorithm>
#include <deque>

#include "absl/strings/str_cat.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/simulated_store.h"
#include "sim/profile_text.h"
#include "workloads/documents/hub_operator.h"
#include "workloads/documents/memory_agent.h"
#include "workloads/documents/plain_hub.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs {
namespace {

sim::FaultProfile MemoryFaults() {
  const auto profile = sim::ParseProfile("memory", R"(base calm
sync_ns 100% 500us 2ms
unsynced_lost_percent 100% 20 100
torn_percent 50% 10 100
fiber_shuffle 50% 1 1
)");
  CHECK_OK(profile.status());
  return *profile;
}

class MemoryUniverse final {
 public:
  explicit MemoryUniverse(uint64_t seed) : world_(seed, MemoryFaults()), random_(seed) {
    for (uint64_t i = 0; i < 3; ++i) {
      const std::string name = absl::StrCat("a", i);
      auto node = std::make_unique<sim::SimNode>(world_, cluster_.network(),
                                                 sim::SimNode::Options{NodeId(101 + i), name});
      devices_.push_back({std::move(node), MemoryAgent(name, seed * 31 + i, uses_), i < 2});
    }
  }
  MemoryUniverse(const MemoryUniverse&) = delete;
  MemoryUniverse& operator=(const MemoryUniverse&) = delete;
  ~MemoryUniverse() {
    operator_.Kill();
    for (Device& device : devices_) device.node->Kill();
  }

  MemoryUniverseReport Run() {
    cluster_.Start();
    operator_.Boot([this](Fiber& fiber, runtime::Environment& environment) {
      admin_.MakeTokens(fiber, environment);
    });
    for (Device& device : devices_) Boot(device);
    world_.RunUntil(world_.now() + Seconds(6));
    is_calm_ = true;
    const sim::VirtualTime limit = world_.now() + Seconds(300);
    while (report_.failure.empty() && answered_ < devices_.size()) {
      world_.RunUntil(world_.now() + kPoll);
      if (limit < world_.now()) report_.failure = "the stores do not finish syncing";
    }
    for (const Device& device : devices_) report_.acknowledged += device.agent.acknowledged();
    return report_;
  }

 private:
  static constexpr Duration kPoll = Milliseconds(50);

  struct Device final {
    std::unique_ptr<sim::SimNode> node;
    MemoryAgent agent;
    bool writes = false;
  };

  Duration UpToMs(uint64_t ms) {
    return Microseconds(static_cast<int64_t>(1 + random_.Below(ms * 1000)));
  }

  void Boot(Device& device) {
    device.node->Boot([this, &device](Fiber& fiber, runtime::Environment& environment) {
      const absl::Status status = Live(fiber, environment, device);
      if (!status.ok() && report_.failure.empty()) report_.failure = status.ToString();
    });
  }

  // Soon enough to hit the write that begins now.
  void PlanPowerLoss(Device& device) {
    sim::SimNode& node = *device.node;
    world_.After(UpToMs(4), {node.id(), sim::EventKind::kNemesis, 0}, [this, &device, &node] {
      if (is_calm_ || !node.running()) return;
      node.clock().StepWall(UpToMs(20'000) - Seconds(10));
      node.PowerLoss();
      ++report_.power_losses;
      world_.After(UpToMs(200), {node.id(), sim::EventKind::kNemesis, 0},
                   [this, &device] { Boot(device); });
    });
  }

  absl::Status Live(Fiber& fiber, runtime::Environment& environment, Device& device) {
    ASSIGN_OR_RETURN(const auto rows, OpenSimulatedRows(fiber, environment, *device.node, "rows"));
    ASSIGN_OR_RETURN(const auto store, Store::Open(fiber, environment, *rows,
                                                   {.rules = {}, .log_segment_bytes = 65'536}));
    device.agent.DropCache();
    RETURN_IF_ERROR(device.agent.CheckOwn(fiber, *store));
    while (admin_.TokenOf("ours").empty()) fiber.SleepFor(kPoll);
    SyncOptions options;
    options.hub = {hub_addresses_, admin_.TokenOf("ours"), /*speaks_json=*/random_.Below(2) == 0};
    options.scope.tenant = "ours";
    options.scope.space = HubOperator::kSpace;
    options.pull_count = 7;  // pages end between a memory and its links
    Syncer syncer(*store, environment, environment.network, options);
    fiber::Scope syncing(environment.scheduler);
    syncing.Spawn("memory.sync", [&](Fiber& on) {
      for (on.SleepFor(UpToMs(500)); !is_calm_; on.SleepFor(UpToMs(1000)))
        syncer.Once(on).IgnoreError();
    });
    for (; !is_calm_; fiber.SleepFor(UpToMs(120))) {
      if (random_.Below(device.writes ? 10 : 40) == 0) PlanPowerLoss(device);
      if (device.writes) RETURN_IF_ERROR(device.agent.Step(fiber, *store));
    }
    while (syncing.size() > 0) fiber.SleepFor(kPoll);
    return SyncAndCompare(fiber, *store, syncer, device);
  }

  absl::Status SyncAndCompare(Fiber& fiber, Store& store, Syncer& syncer, const Device& device) {
    RETURN_IF_ERROR(syncer.Once(fiber));
    ++pushed_;
    while (pushed_ < devices_.size()) fiber.SleepFor(kPoll);
    RETURN_IF_ERROR(syncer.Once(fiber));
    ASSIGN_OR_RETURN(const std::string answers, device.agent.Answers(fiber, store));
    for (const Device& writer : devices_) RETURN_IF_ERROR(writer.agent.CheckOwn(fiber, store));
    if (answered_++ == 0) report_.answers = answers;
    const auto differs = std::ranges::mismatch(answers, report_.answers);
    if (answers == report_.answers) return absl::OkStatus();
    return absl::InternalError("stores answer differently, from: " +
                               std::string(differs.in1, answers.end()).substr(0, 200));
  }

  const std::vector<runtime::Address> hub_addresses_ = {"n1:2379", "n2:2379", "n3:2379"};
  sim::World world_;
  base::SequentialRandom random_;
  PlainHub hub_;
  HubOperator admin_{hub_addresses_, random_};
  sim::Cluster cluster_{world_, PlainHub::WithoutClients(), {&hub_}, sim::OpenSimulatedRocks};
  sim::SimNode operator_{world_, cluster_.network(), {NodeId(150), "operator"}};
  UseTally uses_;
  std::deque<Device> devices_;
  bool is_calm_ = false;
  size_t pushed_ = 0;
  size_t answered_ = 0;
  MemoryUniverseReport report_;
};

}  // namespace

MemoryUniverseReport RunMemoryUniverse(uint64_t seed) { return MemoryUniverse(seed).Run(); }

}  // namespace lockstep::docs
