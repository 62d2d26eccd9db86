#include "workloads/cluster/mixed/mixed_workload.h"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/diagnostics/health_module.h"
#include "framework/node/config/urls.h"
#include "framework/telemetry/options.h"
#include "kv/api/auth/bcrypt.h"
#include "kv/api/auth/json_tokens.h"
#include "kv/cluster/system_rows.h"
#include "kv/state/kv_machine.h"
#include "workloads/cluster/admin_calls.h"
#include "workloads/cluster/mixed/operations.h"
#include "workloads/cluster/mixed/ranges_json.h"
#include "workloads/cluster/mixed/tracing.h"
#include "workloads/kv/delay_witness.h"
#include "workloads/kv/kube_api_server.h"
#include "workloads/kv/prediction_checker.h"

namespace lockstep::mixed {
namespace {

constexpr size_t kOperationsPerClientMax = 5;
constexpr Duration kRetryPause = Milliseconds(100);
constexpr Duration kProbePause = Milliseconds(20);

// The same on all nodes of a run.
kv::KvNodeOptions DrawKvOptions(base::SequentialRandom& random, Features features) {
  kv::KvNodeOptions kv;
  kv.service.bcrypt_cost = kv::kBcryptCostMin;
  kv.service.lease_ttl_min = 1;
  kv.service.watch_notice_interval = Milliseconds(300);
  kv.service.watch_fragment_bytes = size_t{64} << random.Below(5);
  kv.service.has_audit_log = random.Below(10) == 0;
  if (random.Below(4) == 0) kv.responses.result_bytes_max = 300;
  if (random.Below(5) == 0) kv.corruption_check.interval = Seconds(2);
  if (random.Below(4) == 0 && features.Has(Feature::kCompaction))
    kv.compaction.retention = Seconds(1);
  if (random.Below(4) == 0) {
    // The model has no token expiry, and wall clocks may be years off.
    constexpr Duration kDecades = Seconds(1'000'000'000);
    kv.service.json_tokens = std::make_shared<kv::JsonTokens>(
        edge::SignatureKey::Make("HS256", "", std::string(32, 's')).value(), kDecades);
  }
  if (features.Has(Feature::kAuditLog)) kv.service.has_audit_log = true;
  if (features.Has(Feature::kUserRate))
    kv.service.user_rate_max = 1 + static_cast<int64_t>(random.Below(8));
  // A little more than a node counts for a watch of these keys.
  constexpr size_t kBytesPerWatch = 700;
  if (features.Has(Feature::kWatchLimit))
    kv.service.watch_limits.client_bytes_max = kWatchesPerConnection * kBytesPerWatch;
  // Only the answering replica builds a response that has keys.
  if (features.Has(Feature::kKubernetes)) kv.responses.result_bytes_max = kv::kKeyObjectBytes;
  return kv;
}

// Its cache is compared with the store now and then, and has to equal it in the end.
void RunApiServer(Fiber& fiber, runtime::Environment& environment, const sim::ClientPlan& plan,
                  sim::World& world, kv::KubeJudge& judge) {
  constexpr uint64_t kTurnsPerCompaction = 20;
  const auto may_be_stale = [&] { return kv::IsExemptByDrift(world, plan.clocks); };
  kv::KubeApiServer server(environment.scheduler, environment.network, judge,
                           {.endpoints = plan.endpoints, .may_be_stale = may_be_stale}, plan.index);
  const auto longest = static_cast<uint64_t>(2 * plan.think_time.count());
  for (Duration think(0); plan.turns->Await(fiber, think);) {
    base::SequentialRandom random = plan.turns->Random();
    if ((plan.turns->number() + 1) % kTurnsPerCompaction == 0) {
      server.Compact(fiber);
    } else {
      server.Act(fiber, random);
    }
    think = Nanoseconds(static_cast<int64_t>(random.Below(longest + 1)));
  }
  static_cast<void>(server.Settle(fiber, fiber.now() + Seconds(30)));
}

// No role here covers the partitions, so their clients log in as root when a node refuses them.
ranges::Endpoints ConnectAsRoot(Stage& stage, runtime::Environment& environment,
                                const std::vector<runtime::Address>& addresses) {
  const auto channels = std::make_shared<std::deque<edge::GrpcChannel>>();
  for (const auto& address : addresses)
    channels->emplace_back(environment.scheduler, environment.network, address);
  const auto call = [&stage, &environment, addresses, channels,
                     root = std::make_shared<edge::Metadata>()](
                        Fiber& fiber, size_t node, std::string_view method,
                        const std::string& request, MonoTime deadline) {
    edge::GrpcChannel& channel = (*channels)[node];
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): another call may replace it.
    const edge::Metadata metadata = *root;
    edge::HttpClient http(environment.network, addresses[node]);
    edge::GrpcResult result =
        stage.features.Has(Feature::kGateway) && method.starts_with("/lockstep.ranges.") &&
                environment.random.Below("ranges.json", 8) == 1
            ? CallRangesAsJson(fiber, stage, http, method, request, metadata, deadline)
            : channel.Call(fiber, std::string(method), request, {deadline, &metadata});
    if (!IsAuthRefusal({static_cast<int>(result.code), result.message})) return result;
    if (edge::Metadata fresh = RootMetadata(fiber, channel); fresh.size() > 0) *root = fresh;
    return edge::GrpcResult{edge::GrpcCode::kUnavailable, result.message,
                            edge::GrpcOutcome::kNeverSent, ""};
  };
  return {addresses.size(), call};
}

class MixedWorkload final : public sim::Workload {
 public:
  MixedWorkload(sim::World& world, Features features, bool is_calm)
      : seed_(world.seed()),
        stage_(features, {.world = world,
                          .now_ns = [&world] { return world.now().ns; },
                          .is_patient = is_calm}) {
    stage_.referee.has_slow_devices = kv::HasSlowDevices(world.rates());
    base::SequentialRandom random(base::KeyedDraw(seed_, "mixed.operations", 0, 0));
    stage_.keys = 6 << random.Below(4);
    stage_.partitions.set_connect(std::bind_front(ConnectAsRoot, std::ref(stage_)));
    for (const auto table :
         {KvOperations, LeaseOperations, AuthOperations, LockOperations, AdminOperations,
          CatalogOperations, BackupOperations, CacheOperations, QuotaOperations, Collisions}) {
      for (const Operation& operation : table()) {
        const bool is_of_preset = !Features::All().Has(operation.feature);
        const uint64_t weight = uint64_t{operation.weight} << (is_of_preset ? 1 : random.Below(3));
        if (features.Has(operation.feature)) operations_.emplace(weights_ += weight, operation);
      }
    }
    upgrades_ = world.rates().upgrades != 0 && random.Below(2) == 0;
    if (random.Below(2) == 0) stage_.partitions.EnableScaling(/*least_factor=*/0);
    if (Has(Feature::kUserSpace))
      stage_.quota.bytes_max = 1000 * static_cast<int64_t>(1 + random.Below(8));
    if (Has(Feature::kAuditLog)) stage_.audit.emplace(world, stage_.referee.violation);
  }

  void EnableTracing() { tracing_.emplace(seed_, stage_.referee); }

  void Configure(replica::NodeOptions& options) override {
    base::SequentialRandom random(base::KeyedDraw(seed_, "mixed.node", 0, 0));
    const runtime::Address& address = options.client_listen.front();
    const size_t node = std::stoul(address.substr(1)) - 1;  // "n1:2379"
    // New members take the names of the first ones.
    options.name = absl::StrCat("m", node % options.members.size());
    options.client_urls = {"http://" + address};
    // Otherwise the nodes begin with the oldest protocol, and features wait for the upgrade.
    if (!upgrades_ && !Has(Feature::kOldMembers)) {
      options.protocol_version_max = wire::kProtocolVersion;
      options.is_new_cluster = true;
    }
    // Certificates expire under every profile.
    if (options.peer_tls) stage_.referee.is_patient = false;
    if (random.Below(2) == 0) options.client_port.stream_queued_bytes_max = 512;
    if (Has(Feature::kStreamLimit)) {
      options.client_port.budget.streams.calls_max = kStreamsPerNode;
      // The streams of broken connections soon end.
      options.client_port.keepalive_interval = options.client_port.keepalive_timeout = Seconds(1);
    }
    diagnostics::AddHealthModel(options, {});
    system::WatchDepartures(options);
    stage_.cluster.Observe(node, options);
    options.telemetry = std::make_shared<telemetry::Options>();
    if (tracing_) tracing_->Configure(options);
    kv::KvNodeOptions kv = DrawKvOptions(random, stage_.features);
    kv.cluster = options.cluster;
    kv.service.user_space_max = stage_.quota.bytes_max;
    system::Configure(options, std::move(kv), stage_.partitions.options());
    if (stage_.audit) stage_.audit->Listen(options);
    if (!Has(Feature::kLeaseTiming)) return;
    options.make_machine = [this, make = options.make_machine] {
      return kv::WithPredictionChecker(make(), stage_.referee.violation);
    };
  }

  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override {
    stage_.referee.clocks = plan.clocks;
    if (Has(Feature::kKubernetes))
      return RunApiServer(fiber, environment, plan, stage_.referee.world, kubernetes_);
    if (Has(Feature::kPartitions) && plan.index % 2 == 1) {
      return stage_.partitions.RunClient(fiber, environment, plan);
    }
    fiber::Scope collector(fiber.scheduler());
    if (tracing_ && plan.index == 0) tracing_->SpawnCollector(collector, environment);
    Host host{environment, plan};
    fiber::Scope probing(fiber.scheduler());
    if (plan.index == 0)
      probing.Spawn("mixed.probe", [&](Fiber& own) { ProbeChangedNodes(own, host); });
    ++busy_clients_;
    TakeTurns(fiber, host);
    --busy_clients_;
    if (plan.index != 0) return;
    while (plan.go_on() || probing.size() > 0) fiber.SleepFor(kRetryPause);
    // If a keyspace never answers, the run fails for its liveness.
    base::SequentialRandom random(plan.seed);
    for (Keyspace* keyspace : Served()) {
      for (;; fiber.SleepFor(kRetryPause)) {
        Turn turn(fiber, stage_, host, *keyspace, random.Next());
        LogIn(turn, kRoot);
        DisarmAlarms(turn);
        if (ReadAllKeys(turn)) break;
      }
    }
    AwaitEveryNode(fiber, host, random);
    if (!Has(Feature::kStreamLimit)) return;
    while (busy_clients_ > 0) fiber.SleepFor(kRetryPause);
    Turn turn(fiber, stage_, host, stage_.cluster.main(), random.Next());
    CheckRoomForStreams(turn);
  }

  bool HostsGroups() const override { return true; }
  bool RaisesProtocol() const override { return true; }
  void OnAppliedIn(GroupId group, std::string_view command, std::string_view result) override {
    if (group == system::kSystemGroup || !stage_.cluster.keyspaces().contains(group))
      stage_.partitions.OnAppliedIn(group, command, result);
  }
  edge::Metadata LogInOperator(Fiber& fiber, edge::GrpcChannel& channel) override {
    return Has(Feature::kAuth) ? RootMetadata(fiber, channel) : edge::Metadata();
  }
  bool HasFailed() const override {
    return stage_.referee.violation || kubernetes_.violation || stage_.partitions.HasFailed();
  }
  std::optional<checkers::Violation> Check() override {
    if (stage_.referee.violation) return stage_.referee.violation;
    return kubernetes_.violation ? kubernetes_.violation : stage_.partitions.Check();
  }

  absl::Status CheckRecovered(Fiber& fiber, runtime::Environment& environment,
                              const runtime::Address& endpoint) override {
    // --force-new-cluster leaves the only member of a cluster as it is, and skips revisions only
    // under a recent protocol.
    const Ledger& main = stage_.cluster.main().ledger;
    const int64_t bump_min =
        main.at(main.position()).members->size() > 1 && !Has(Feature::kOldMembers) ? 1 : 0;
    for (const Keyspace* keyspace : Served()) {
      edge::GrpcChannel channel(environment.scheduler, environment.network,
                                replica::ShiftPorts({endpoint}, keyspace->port_offset).front());
      RETURN_IF_ERROR(CheckRecoveredKeyspace(fiber, channel, *keyspace, bump_min));
    }
    return stage_.partitions.CheckRecovered(fiber, environment, endpoint);
  }

  uint64_t invoked() const override {
    return stage_.invoked + kubernetes_.calls + stage_.partitions.invoked();
  }
  uint64_t completed() const override {
    return stage_.completed + kubernetes_.answers + stage_.partitions.completed();
  }

 private:
  bool Has(Feature feature) const { return stage_.features.Has(feature); }

  // The keyspaces that clients can write.
  std::vector<Keyspace*> Served() {
    std::vector<Keyspace*> served = {&stage_.cluster.main()};
    for (auto& [group, keyspace] : stage_.cluster.keyspaces()) {
      if (keyspace.port_offset != 0 && &keyspace != &stage_.cluster.system())
        served.push_back(&keyspace);
    }
    return served;
  }

  // A fault that has healed explains no errors for ever. If a member keeps failing, the run fails
  // for its liveness.
  void AwaitEveryNode(Fiber& fiber, Host& host, base::SequentialRandom& random) {
    Keyspace& main = stage_.cluster.main();
    for (size_t node = 0; node < host.plan.endpoints.size(); ++node) {
      for (const auto& [method, kind] :
           {std::pair("/etcdserverpb.KV/DeleteRange", CommandKind::kDeleteRange),
            std::pair("/etcdserverpb.KV/Range", CommandKind::kRange)}) {
        for (; MustServe(node); fiber.SleepFor(kRetryPause)) {
          Turn turn(fiber, stage_, host, main, random.Next());
          LogIn(turn, kRoot);
          DisarmAlarms(turn);
          turn.node = node;
          const pb::RangeRequest key = RangeOf("absent");
          if ((kind == CommandKind::kRange ? turn.Read(method, kind, key)
                                           : turn.Write(method, kind, key))
                  .ok())
            break;
        }
      }
    }
  }

  bool MustServe(size_t node) {
    const Ledger& main = stage_.cluster.main().ledger;
    // A spare may have been added and never started.
    return main.at(0).members->contains(node + 1) &&
           main.at(main.position()).members->contains(node + 1) &&
           !kv::IsExemptByLastingFault(stage_.referee.world);
  }

  // Each turn starts several operations at the same instant, so that they race.
  void TakeTurns(Fiber& fiber, Host& host) {
    const sim::ClientPlan& plan = host.plan;
    fiber::Scope running(fiber.scheduler());
    fiber::Scope watching(fiber.scheduler());
    base::SequentialRandom random(plan.seed);
    const size_t streams = Has(Feature::kLastingWatches) ? 2 : 1 - plan.index % 2;
    const auto longest = static_cast<uint64_t>(3 * plan.think_time.count());
    while (plan.turns->Await(fiber, Nanoseconds(static_cast<int64_t>(random.Below(longest))))) {
      random = plan.turns->Random();
      const uint64_t watch_seed = random.Next();
      if (Has(Feature::kWatches) && watching.size() < streams) {
        Start(watching, host, {Feature::kWatches, 0, RunWatchStream}, watch_seed, 0);
      }
      const uint64_t burst = plan.turns->burst_seed();
      for (uint64_t left = 1 + random.Below(4); left > 0; --left) {
        // In a burst, all clients begin with the same kind of operation.
        const uint64_t drawn = random.Below(weights_);
        const Operation& operation =
            operations_.upper_bound(burst != 0 && left == 1 ? burst % weights_ : drawn)->second;
        const uint64_t seed = random.Next();
        if (running.size() < kOperationsPerClientMax) Start(running, host, operation, seed, burst);
      }
    }
    while (running.size() + watching.size() > 0) fiber.SleepFor(kRetryPause);
  }

  void ProbeChangedNodes(Fiber& fiber, Host& host) {
    constexpr uint64_t kProbeKind = 100;  // no Feature
    Keyspace& main = stage_.cluster.main();
    std::vector<Ledger::Progress> probed(host.plan.endpoints.size(), {.starts = 1});
    for (uint64_t probes = 0; host.plan.go_on(); fiber.SleepFor(kProbePause)) {
      for (size_t node = 0; node < probed.size(); ++node) {
        const Ledger::Progress now = main.ledger.progress(node);
        if (now.applied == 0) continue;
        const Ledger::Progress before = std::exchange(probed[node], now);
        const bool has_changed = now.starts != before.starts || (now.leads && !before.leads);
        if (!has_changed || !host.plan.turns->TakesStep(++probes, kProbeKind)) continue;
        Turn turn(fiber, stage_, host, main, base::Mix64(seed_ + probes));
        DrawLogin(turn, /*prefers_root=*/true);
        turn.node = node;
        ProbeEdges(turn);
      }
    }
  }

  void Start(fiber::Scope& scope, Host& host, const Operation& operation, uint64_t seed,
             uint64_t burst) {
    if (!host.plan.turns->TakesStep(seed, static_cast<uint64_t>(operation.feature))) return;
    scope.Spawn("mixed.operation", [this, &host, operation, seed, burst](Fiber& fiber) {
      const std::vector<Keyspace*> served = Served();
      const size_t choices = (operation.traits & Operation::kMainOnly) != 0 ? 1 : served.size();
      Turn turn(fiber, stage_, host, *served[(burst != 0 ? burst / 2 : seed) % choices],
                base::Mix64(seed));
      if (burst != 0) turn.JoinBurst(burst);
      DrawLogin(turn, (operation.traits & Operation::kPrefersRoot) != 0);
      if (tracing_) tracing_->BeginTurn(turn);
      operation.run(turn);
    });
  }

  const uint64_t seed_;
  Stage stage_;
  kv::KubeJudge kubernetes_;
  size_t busy_clients_ = 0;
  std::optional<Tracing> tracing_;
  std::map<uint64_t, Operation> operations_;  // by the sum of the weights up to each
  uint64_t weights_ = 0;
  bool upgrades_ = false;
};

}  // namespace

std::unique_ptr<sim::Workload> MakeWorkload(sim::World& world, Features features, bool is_calm,
                                            bool is_traced) {
  auto workload = std::make_unique<MixedWorkload>(world, features, is_calm);
  if (is_traced) workload->EnableTracing();
  return workload;
}

}  // namespace lockstep::mixed
