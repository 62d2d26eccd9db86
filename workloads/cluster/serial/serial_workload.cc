#include "workloads/cluster/serial/serial_workload.h"

#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "kv/api/auth/bcrypt.h"
#include "kv/cluster/system_node.h"
#include "kv/cluster/system_rows.h"
#include "sim/cluster/run_hooks.h"
#include "sim/cluster/shard_count.h"
#include "workloads/cluster/serial/drills.h"

namespace lockstep::serial {
namespace {

constexpr Duration kRunLimit = Seconds(300);
constexpr int kOperationsPerDrill = 10;

struct Step final {
  const char* name;
  int percent;
  void (*run)(Stage stage);
};

template <auto kMethod>
void OfData(Stage stage) {
  (stage.data.*kMethod)();
}
template <auto kMethod>
void OfAdmin(Stage stage) {
  (stage.admin.*kMethod)();
}

// The percentages add up to 100.
constexpr Step kOperations[] = {{"commit", 28, OfData<&Transactions::Commit>},
                                {"read", 18, OfData<&Transactions::Read>},
                                {"scan", 6, OfData<&Transactions::Scan>},
                                {"client", 15, OfData<&Transactions::RunWithClient>},
                                {"client", 6, OfData<&Transactions::ScanWithClient>},
                                {"keyspace", 7, OfAdmin<&Administrator::CreateKeyspace>},
                                {"setting", 15, OfAdmin<&Administrator::ChangeSetting>},
                                {"catalog", 2, OfAdmin<&Administrator::CheckCatalog>},
                                {"port", 3, OfAdmin<&Administrator::CheckPort>}};

// Each line is in that share of the runs.
constexpr Step kDrills[] = {{"bad request", 60, SendBadRequests},
                            {"large request", 70, SendLargeRequests},
                            {"http", 40, SendRawHttp},
                            {"connections", 30, ExceedConnections},
                            {"metrics", 50, CountInMetrics},
                            {"resolution", 50, ResolveWithNextWrite},
                            {"lost message", 100, LoseOneMessage},
                            {"lost message", 100, LoseOneMessage},
                            {"recovery", 100, AbandonCommit},
                            {"recovery", 50, AbandonCommit},
                            {"lock wait", 100, WriteBehindLock},
                            {"lock wait", 100, WriteBehindLock},
                            {"client", 100, ExhaustClient},
                            {"history", 40, ExpireHistory},
                            {"queue", 30, ConsumeQueue},
                            {"slow scan", 25, ScanSlowly},
                            {"quota", 30, EmptyFullKeyspace},
                            {"grants", 50, UseGrants},
                            {"health", 50, CheckHealthPages},
                            {"space", 50, FillSpace},
                            {"backup", 70, RestoreBackup},
                            {"catalog", 50, CorruptCatalog},
                            {"outage", 40, IsolateNode},
                            {"restart", 35, RestartAll},
                            {"leaders", 30, GatherLeaders},
                            {"keyspace", 35, OfAdmin<&Administrator::InterruptCreation>},
                            {"port", 35, OfAdmin<&Administrator::BlockPort>},
                            {"snapshot", 40, OfAdmin<&Administrator::SaveSnapshot>},
                            {"auth", 30, OfAdmin<&Administrator::OpenPortWithAuth>}};

// What a step draws depends only on its number, so that a replay can leave out the others.
bool TakesStep(Rig& rig, const char* name) {
  const uint64_t key = sim::KeyOf(rig.plan.seed, ++rig.steps);
  rig.random = system::RequestSource(key);
  return rig.plan.turns->TakesStep(key, sim::StreamId(name) >> 40);
}

void RunStep(Stage stage, const Step& step) {
  if (!TakesStep(stage.rig, step.name)) return;
  stage.rig.step = step.name;
  stage.rig.ChooseNode();
  step.run(stage);
}

// A gateway resolves its own transactions long before a leader would recover them.
void RunOperations(Stage stage) {
  stage.rig.AwaitRest(Milliseconds(300));
  for (int i = 0; i < kOperationsPerDrill; ++i) {
    const Step* step = kOperations;
    for (auto dice = static_cast<int>(sim::KeyOf(stage.rig.steps, stage.rig.plan.seed) % 100);
         dice >= step->percent; ++step)
      dice -= step->percent;
    RunStep(stage, *step);
  }
  stage.rig.fiber.SleepFor(Milliseconds(150));
  stage.rig.AwaitRest(Milliseconds(300));
}

// The environment of one node's services.
class ProbedEnvironment final : public runtime::FaultPoints, public runtime::Trace {
 public:
  ProbedEnvironment(runtime::Environment& real, Probes& probes)
      : environment{real.node, real.shard,   real.scheduler, real.clock, real.random, real.network,
                    real.disk, real.offload, real.mailbox,   *this,      *this},
        trace_(real.trace),
        probes_(probes) {}

  bool Fire(std::string_view site) override {
    const auto take_bit = [](int64_t& bits) { return (std::exchange(bits, bits >> 1) & 1) != 0; };
    if (site == "ranges.lost_command") return take_bit(probes_.lost_commands);
    return site == "ranges.lost_answer" && take_bit(probes_.lost_answers);
  }
  bool enabled(runtime::TraceLevel level) const override { return trace_.enabled(level); }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override {
    if (level >= runtime::TraceLevel::kWarning) ++probes_.warnings[std::string(name)];
    trace_.Emit(level, name, fields);
  }

  runtime::Environment environment;

 private:
  runtime::Trace& trace_;
  Probes& probes_;
};

// It runs a cluster of its own, because the usual run draws limits at which nodes refuse requests.
class SerialWorkload final : public sim::Workload, private sim::RunHooks {
 public:
  explicit SerialWorkload(sim::World& world) : world_(world) {}

  void Configure(replica::NodeOptions& options) override {
    const runtime::Address& address = options.client_listen.front();
    options.name = address.substr(0, address.find(':'));
    options.client_urls = {"http://" + address};
    options.is_new_cluster = true;
    options.disk_reserve_bytes = kDiskReserve;
    options.echo_interval = Seconds(1);
    options.client_connections_max = kConnectionsMax;
    if (compares_hashes_) options.divergence_check_interval = Milliseconds(250);
    options.open_store = [this, open = options.open_store](Fiber& fiber,
                                                           runtime::Environment& shard,
                                                           const std::string& directory) {
      auto store = open(fiber, shard, directory);
      if (store.ok()) probes_.stores[{shard.node, shard.shard}] = store->get();
      return store;
    };
    kv::KvNodeOptions kv;
    kv.cluster = options.cluster;
    kv.service.request_bytes_max += 1024;  // so that the limit of transactions comes first
    kv.service.bcrypt_cost = kv::kBcryptCostMin;
    system::Configure(
        options, std::move(kv),
        {.transaction_lifetime = kLifetime, .gathers_leaders = false, .creates_partitions = false});
    const auto spec = std::make_shared<ModuleSpec>(*options.modules.back());
    spec->start = [this, start = spec->start](const ModuleHost& host) {
      probes_.main_groups[host.environment.node] = &host.group.client();
      auto& probed = environments_.emplace_back(host.environment, probes_).environment;
      start({host.group, probed, host.is_first_group, host.large_response_bytes, host.started});
    };
    options.modules.back() = spec;
  }

  void RunClient(Fiber& fiber, runtime::Environment& environment,
                 const sim::ClientPlan& plan) override {
    Rig rig(fiber, environment, *cluster_, probes_, plan);
    rig.step = "setup";
    rig.random = system::RequestSource(plan.seed);
    Administrator admin(rig);
    admin.SetUp();
    Transactions data(rig, admin.bounds());
    const Stage stage{rig, admin, data};
    data.Send(data.WriteInTwo());
    std::vector<Step> drills;
    for (const Step& drill : kDrills) {
      if (rig.random.Chance(drill.percent))
        drills.insert(drills.begin() + rig.random.Below(std::ssize(drills) + 1), drill);
    }
    drills.push_back({"catalog", 100, OfAdmin<&Administrator::CheckCatalog>});
    drills.push_back({"incremental backup", 100, BackUpPastDeletedKeys});
    if (!compares_hashes_) drills.push_back({"layout", 100, ChangeLayout});
    drills.push_back({"clock", 100, StepClocks});
    if (compares_hashes_) drills.push_back({"divergence", 100, DivergeReplica});
    for (const Step& drill : drills) {
      // The administrator's model does not know the groups of a changed layout.
      if (drill.run != StepClocks || compares_hashes_) RunOperations(stage);
      RunStep(stage, drill);
    }
  }

  bool HostsGroups() const override { return true; }
  void OnAppliedIn(GroupId group, std::string_view command, std::string_view /*result*/) override {
    if (group != system::kSystemGroup || command.find("_/clock/bound") != command.npos) return;
    if (command.find("_/holds/") != command.npos) return;
    if (command.find("_/") != command.npos) ++probes_.catalog_writes;
    if (command.find("_/clock/poll") != command.npos) ++probes_.clock_polls;
  }
  std::optional<checkers::Violation> Check() override { return probes_.violation; }
  uint64_t invoked() const override { return probes_.calls; }
  uint64_t completed() const override { return probes_.calls; }
  RunHooks* hooks() override { return this; }

 private:
  std::optional<checkers::Violation> RunWithoutCluster(const sim::RunOptions& options) override {
    sim::ClusterShape shape;
    shape.clients = 1;
    shape.shards = sim::DrawShardCount(world_.draws());
    sim::Cluster cluster(world_, shape, {this}, options.open_stores);
    cluster_ = &cluster;
    cluster.Start();
    for (const auto end = world_.now() + kRunLimit; world_.now() < end;
         world_.RunFor(options.look_interval)) {
      if (cluster.oracle().violation() && !probes_.has_diverged)
        return cluster.oracle().violation();
      if (probes_.violation || cluster.clients_done()) return Check();
    }
    return checkers::Violation{"liveness", "the serial client does not finish", "client"};
  }
  void Start(sim::Cluster& /*cluster*/, const sim::RunOptions& /*options*/) override {}
  void Look() override {}
  void GoFresh() override {}
  void Heal() override {}
  std::optional<checkers::Violation> Pending() override { return std::nullopt; }
  void Stop() override {}

  sim::World& world_;
  const bool compares_hashes_ = base::Mix64(world_.seed()) % 3 == 0;
  sim::Cluster* cluster_ = nullptr;  // during the run
  Probes probes_;
  std::deque<ProbedEnvironment> environments_;
};

}  // namespace

void Configure(sim::RunOptions& options) {
  options.nodes = 0;
  options.make_workload = [](sim::World& world) { return std::make_unique<SerialWorkload>(world); };
  options.profile = sim::CalmProfile();
  options.profile.small_limits_percent.on_ppm = options.profile.fiber_shuffle.on_ppm =
      sim::kMillion / 2;
  options.profile.election_ticks.benign = 20;
}

}  // namespace lockstep::serial
