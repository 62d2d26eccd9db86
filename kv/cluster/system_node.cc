#include "kv/cluster/system_node.h"

#include <memory>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/api/caller.h"
#include "kv/api/quota/space.h"
#include "kv/auto_compaction.h"
#include "kv/cluster/admin_service.h"
#include "kv/cluster/backup.h"
#include "kv/cluster/catalog_follower.h"
#include "kv/cluster/clock_poll.h"
#include "kv/cluster/cluster_rows.h"
#include "kv/cluster/config.h"
#include "kv/cluster/history_holds.h"
#include "kv/cluster/keyspace_ports.h"
#include "kv/cluster/lost_stamps.h"
#include "kv/cluster/named_holds.h"
#include "kv/cluster/partition_grants.h"
#include "kv/cluster/partition_readiness.h"
#include "kv/cluster/partition_space.h"
#include "kv/cluster/placement/layout_service.h"
#include "kv/cluster/placement/partition_set.h"
#include "kv/cluster/repair/partition_repair.h"
#include "kv/cluster/stamp_clock.h"
#include "kv/cluster/system_health.h"
#include "kv/partitions/gateway.h"
#include "kv/state/kv_machine.h"

namespace lockstep::system {
namespace {

// The clock's bound alone makes forty revisions a minute.
constexpr limits::Tunable<int64_t> kSystemRevisionsKept{"system.kept_revisions", 1000, 1, 8};
// For --force-new-cluster. A later restore of an older backup must still end up above it.
constexpr int64_t kForcedRevisionBump = kv::kDefaultRevisionBump / 10;

// Outlives the module, which starts again when the store is reopened.
struct Setup final {
  replica::NodeOptions node;  // without a service
  kv::KvNodeOptions kv;
  SystemOptions system;
  uint64_t oracle_batches = 0;  // only for the system group's shard
};

kv::ServiceOptions WithDiskReserve(const replica::NodeOptions& node) {
  kv::ServiceOptions options;
  options.disk_reserve_bytes = node.disk_reserve_bytes;
  return options;
}

class SystemModule final : public Module {
 public:
  SystemModule(const ModuleHost& host, std::shared_ptr<const Setup> setup)
      : setup_(std::move(setup)),
        environment_(host.environment),
        follower_(host.group.client(), environment_.trace),
        main_caller_(host.group.client(), environment_, setup_->kv.cluster, setup_->kv.service),
        space_(main_caller_, WithDiskReserve(setup_->node)),
        rows_(follower_, environment_, setup_->kv.service.peer_scheme),
        ports_(
            {follower_, setup_->node, setup_->kv, environment_.trace,
             [this](const std::string& keyspace, uint64_t bytes) { NoteBackup(keyspace, bytes); }}),
        gateway_(
            environment_, follower_.system(),
            [this](Fiber& fiber, MonoTime deadline) { return FindMap(fiber, deadline); },
            [this](Fiber& fiber) { return space_.IsShort(fiber); },
            setup_->kv.service.request_timeout,
            [this](Fiber& fiber, size_t bytes) { return partition_space_.Admit(fiber, bytes); },
            [this](Fiber& fiber, const edge::GrpcRequest& call, ranges::Login& login) {
              return grants_.Find(fiber, call, login);
            }),
        admin_({follower_, ports_, gateway_.partitions(), setup_->kv.cluster,
                setup_->kv.service.request_timeout, setup_->system.transaction_lifetime,
                &environment_.trace, setup_->node.backup.scheduler.get(),
                setup_->system.creates_partitions}) {
    gateway_.partitions().set_history(lost_stamps_);
    follower_.set_on_change([this](const Catalog& catalog) {
      if (catalog.partitions.empty()) return;
      gateway_.partitions().router().SetMap(
          std::make_shared<const ranges::PartitionMap>(catalog.partitions, catalog.spares));
    });
  }

  void AddHealthChecks(HealthChecks& checks) override {
    checks.AddReadyCheck("partitions", [this](Fiber& fiber) { return readiness_.Check(fiber); });
    checks.AddConditions([this](Fiber& fiber, auto& found) {
      health_.ExamineNode(fiber, found);
      controller_.ExamineNode(fiber.now(), found);
    });
  }

  void AddMethods(edge::GrpcRegistry& registry) override {
    gateway_.Register(registry);
    RegisterNamedHolds(registry, {follower_, gateway_.partitions(), grants_, setup_->kv.cluster,
                                  setup_->kv.service.request_timeout});
    admin_.Register(registry);
    RegisterPartitionRepair(registry,
                            {follower_, gateway_.partitions(), environment_, setup_->kv.cluster});
    RegisterLayoutService(registry, {follower_, gateway_.partitions(), controller_,
                                     setup_->kv.service.request_timeout});
  }

  void Run(Fiber& fiber, replica::GroupHost& host) {
    fiber::Scope work(environment_.scheduler);
    // After a restart, the system group may poll before the main group has replayed its log.
    work.Spawn("system.clock",
               [this](Fiber& own) { AnswerClockPolls(own, follower_.system(), environment_); });
    follower_.AwaitFounding(fiber, host);
    work.Spawn("system.pins", [this](Fiber& own) {
      replica::ServePins(own, follower_.main(), DescribePinnedPartition);
    });
    work.Spawn("system.ports", [&](Fiber& own) { ports_.Run(own, host); });
    work.Spawn("system.rows", [this](Fiber& own) { rows_.Run(own); });
    controller_.SpawnUpkeep(work);
    work.Spawn("system.compact", [this](Fiber& own) {
      kv::Caller caller(follower_.system(), environment_, setup_->kv.cluster, setup_->kv.service);
      kv::RunAutoCompaction(own, caller, {.revisions = kSystemRevisionsKept()});
    });
    work.Spawn("system.gateway", [this](Fiber& own) { RunPartitions(own); });
    follower_.Follow(fiber, host, environment_.node);
  }

  absl::StatusOr<int64_t> PrepareBackup(Fiber& fiber, MonoTime deadline) override {
    return system::PrepareBackup(fiber, follower_, gateway_.partitions(), deadline);
  }

  const Catalog& catalog() const { return follower_.catalog(); }

  replica::GroupManager* group_manager() override { return &controller_; }

  void NoteBackup(const std::string& keyspace, uint64_t bytes) {
    rows_.NoteBackup(keyspace, bytes);
    if (follower_.catalog().groups.empty()) return;
    environment_.trace.Emit(
        runtime::TraceLevel::kWarning, "snapshot.partial",
        {{"keyspace", keyspace},
         {"advice", "other keyspaces and partitions are left out; use lockstep backup create"}});
  }

  void WriteMetrics(Fiber& fiber, edge::MetricText& text) override {
    if (catalog().partitions.empty()) return;
    gateway_.WriteMetrics(fiber, text);
    text.Counter("lockstep_ranges_moves_total", "Moves that this node has finished",
                 controller_.moves());
    resizer_.WriteMetrics(text);
    const auto batches = follower_.system().Ask(
        fiber, kv::Caller::LocalDeadline(fiber),
        [setup = setup_](Fiber&, replica::Replica&) { return setup->oracle_batches; });
    if (batches.ok())
      text.Counter("lockstep_ranges_oracle_batches_total",
                   "Batches of timestamps that this node has issued", *batches);
  }

 private:
  placement::Controller::Options ControllerOptions() {
    const auto spawn_hosting = [this](fiber::Scope& work, replica::GroupHost& host) {
      work.Spawn("node.host_groups", [this, &host](Fiber& own) { Run(own, host); });
    };
    return {.zone = setup_->node.zone,
            .disk_reserve_bytes = setup_->node.disk_reserve_bytes,
            .pause = setup_->system.planner_pause,
            .grace = 2 * setup_->system.planner_pause,
            .labels_version = wire::kNodeCallsVersion,
            .spawn_hosting = spawn_hosting,
            .backup = &placed_,
            .examine = [this](std::vector<Condition>& found) { health_.ExamineRepairs(found); },
            .schedules = [this] { return catalog().backup_schedules; }};
  }

  void RunPartitions(Fiber& fiber) {
    while (catalog().partitions.empty()) follower_.changed().Wait(fiber);
    const ranges::UpkeepPolicy policy{
        .history = [this] { return History(); },
        .horizon = [this](Fiber& own, ranges::Stamp now) { return Horizon(own, now); },
        .agreed_version = [this](Fiber& own) { return AgreedVersion(own); }};
    fiber::Scope work(environment_.scheduler);
    work.Spawn("system.holds", [&](Fiber& own) {
      PublishHolds(own, follower_.system(), environment_.node, gateway_.partitions(),
                   gateway_.holds(), policy.history);
    });
    work.Spawn("system.reclaim", [&](Fiber& own) {
      partition_space_.Reclaim(own, gateway_.partitions(), policy.history);
    });
    controller_.SpawnPlanning(work);
    gateway_.Run(fiber, policy);
  }

  Duration History() const {
    const int64_t seconds = follower_.catalog().Setting(kHistorySetting);
    return seconds > 0 ? Seconds(seconds) : setup_->system.history;
  }

  absl::StatusOr<ranges::Stamp> Horizon(Fiber& fiber, ranges::Stamp now) {
    const ranges::Stamp horizon = now - History().count();
    // A reader must not be able to keep the keyspace full.
    if (partition_space_.IsNearlyFull(fiber)) return horizon;
    // Nor to fill it until the writers' holds go too.
    KeptHolds kept =
        partition_space_.IsNearlyFull(fiber, 2) ? KeptHolds::kOfWriters : KeptHolds::kAll;
    if (space_.IsShort(fiber)) {
      // A sweep takes the history from every replica, and one short disk leaves a quorum with
      // space.
      const std::optional<bool> is_another =
          IsAnotherDiskShort(fiber, follower_.main(), environment_.node);
      if (is_another == true) return horizon;
      if (!is_another) kept = KeptHolds::kOfBackups;
    }
    return LowerToHolds(fiber, follower_.system(), horizon, kept);
  }

  uint32_t AgreedVersion(Fiber& fiber) {
    const auto status = follower_.main().Status(fiber, kv::Caller::LocalDeadline(fiber));
    return status.ok() ? status->agreed_version : 0;
  }

  absl::Status FindMap(Fiber& fiber, MonoTime deadline) {
    const absl::Status status = follower_.Sync(fiber, deadline);
    if (!catalog().partitions.empty()) return absl::OkStatus();
    if (!status.ok() && !absl::IsNotFound(status))
      return ranges::Unavailable("this node cannot read the system group: ask another node");
    if (setup_->system.creates_partitions && CheckCanPlace(fiber, follower_).ok())
      return CreateFirstPartition(fiber, follower_, setup_->system.transaction_lifetime, deadline);
    return absl::FailedPreconditionError(
        "the cluster has no partitions: make them with lockstep admin partitions create");
  }

  const std::shared_ptr<const Setup> setup_;
  runtime::Environment& environment_;
  CatalogFollower follower_;
  kv::Caller main_caller_;
  kv::Space space_;
  PartitionSpace partition_space_{follower_, setup_->kv.service.quota_bytes};
  PartitionGrants grants_{main_caller_};
  LostStamps lost_stamps_{follower_};
  ClusterRows rows_;
  KeyspacePorts ports_;
  ranges::Gateway gateway_;
  PartitionReadiness readiness_{follower_, gateway_.partitions()};
  Resizer resizer_{follower_, gateway_.partitions(), gateway_.settler(), environment_.trace};
  SystemHealth health_{
      {follower_, environment_, setup_->kv, ports_, partition_space_, gateway_.partitions()}};
  AdminService admin_;
  const replica::PlacedBackup placed_{
      .locate = [this] { return LocatePartitions(catalog()); },
      .check =
          [this](const std::map<GroupId, std::string>& descriptions, int64_t timestamp) {
            return CheckPinnedPartitions(catalog(), descriptions, timestamp);
          },
      .draw_stamp = [this](
                        Fiber& fiber,
                        MonoTime deadline) { return gateway_.partitions().Draw(fiber, deadline); },
      .catalog = kSystemGroup,
      .read_clock = ReadRaisedBound};
  PartitionSet set_{follower_, gateway_.partitions(), resizer_, setup_->system};
  placement::Controller controller_{environment_, set_, ControllerOptions()};
};

}  // namespace

void Configure(replica::NodeOptions& options, kv::KvNodeOptions kv, const SystemOptions& system) {
  CHECK(options.group < kSystemGroup && options.more_groups.empty() && options.groups.empty());
  const auto setup = std::make_shared<Setup>(Setup{options, std::move(kv), system});
  ModuleSpec spec = kv::PrepareModule(options, setup->kv);
  spec.start = [setup](const ModuleHost& host) {
    SystemModule& started = host.Start<SystemModule>(setup);
    kv::KvNodeOptions main = setup->kv;
    main.service.on_snapshot = [&started](uint64_t bytes) {
      started.NoteBackup(kMainKeyspace, bytes);
    };
    kv::StartKvModule(host, std::move(main));
  };
  spec.manages_groups = true;
  AddModule(options, std::move(spec));
  options.describe_hosted = [setup](const replica::HostedGroup& group,
                                    runtime::Environment& environment) {
    // Every keyspace has the response limits of the main one, and a quarter of its key cache. But a
    // node must read the whole catalog, however little --max-response-bytes allows its clients.
    kv::ResponseLimits responses = setup->kv.responses;
    if (group.group == kSystemGroup) responses.bytes_max = kv::kResponseBytesCeiling;
    const auto make_keyspace = [&] {
      return std::make_unique<kv::KvMachine>(responses, setup->kv.recent_keys_bytes / 4,
                                             setup->kv.service.election_timeout);
    };
    return DescribeGroupWith(make_keyspace, &setup->oracle_batches, group, environment);
  };
  ConfigureRestore(options, {.revision_bump = kForcedRevisionBump});
}

}  // namespace lockstep::system
