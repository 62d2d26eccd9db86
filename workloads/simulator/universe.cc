#include "workloads/simulator/universe.h"

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <memory>
#include <set>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "framework/base/random.h"
#include "framework/base/status_macros.h"
#include "framework/log/marks.h"
#include "framework/node/marks.h"
#include "framework/raft/marks.h"
#include "framework/replica/marks.h"
#include "framework/store/memory_store.h"
#include "kv/partitions/state/marks.h"
#include "kv/state/marks.h"
#include "sim/backups/scheduled_backups.h"
#include "sim/cluster/companion.h"
#include "sim/cluster/simulated_store.h"
#include "sim/mark_scope.h"
#include "sim/report/promises.h"
#include "sim/small_limits_scope.h"
#include "workloads/cluster/conformance/conformance.h"
#include "workloads/cluster/conformance/methods/methods.h"
#include "workloads/cluster/conformance/models/models.h"
#include "workloads/cluster/conformance/tools/episodes.h"
#include "workloads/cluster/keyspaces_sim_workload.h"
#include "workloads/cluster/mixed/mixed_workload.h"
#include "workloads/cluster/ranges_sim_workload.h"
#include "workloads/cluster/serial/serial_workload.h"
#include "workloads/components/run.h"
#include "workloads/documents/alone/runs.h"
#include "workloads/kv/kv_sim_workload.h"
#include "workloads/operations/runs.h"
#include "workloads/replication/replication_run.h"
#include "workloads/services/runs.h"
#include "workloads/simulator/document_runs.h"
#include "workloads/simulator/log_run.h"
#include "workloads/simulator/seed_mix.h"
#include "workloads/simulator/service_workload.h"
#include "workloads/simulator/slots_workload.h"

namespace lockstep::cli {
namespace {

replica::StoreOpener OpenMemory(sim::SimNode&) {
  return [](Fiber&, runtime::Environment&,
            const std::string&) -> absl::StatusOr<std::unique_ptr<machine::OrderedStore>> {
    return std::make_unique<store::MemoryStore>();
  };
}

// On a store that forgets with its process, the log must stay whole.
class WholeLog final : public sim::Companion {
  void Configure(replica::NodeOptions& options) override {
    options.log_bytes_retained = uint64_t{1} << 40;
    options.compaction_interval = Seconds(1'000'000);
  }
};

// Clients wait for as long as an address says: what the determinism guard is there to find.
class Nondeterminism final : public sim::Companion {
  void BeforeClient(Fiber& fiber, fiber::Scope&, runtime::Environment&,
                    const sim::ClientPlan&) override {
    fiber.SleepFor(
        Nanoseconds(static_cast<int64_t>((reinterpret_cast<uintptr_t>(this) >> 12) % 50'000'000)));
  }
};

// The same for every group of a universe: they are upheld alike.
std::unique_ptr<sim::Workload> MakeKvWorkload(sim::World& world) {
  const uint64_t drawn = base::KeyedDraw(world.seed(), "kv.auto_compaction", 0, 0);
  kv::KvSimWorkload::Options options;
  if (drawn % 4 == 0) options.compaction.retention = Milliseconds(200 << (drawn / 4 % 5));
  // (Members that compare their keys are none of an older version.)
  options.compares_keys = drawn / 32 % 4 == 0 && world.rates().upgrades == 0;
  options.is_new_cluster = world.rates().upgrades == 0 &&
                           world.draws().Chance("shape.new_cluster", 0, sim::kMillion / 3 * 2);
  return std::make_unique<kv::KvSimWorkload>(world, options);
}

struct ChosenRun final {
  uint64_t seed;
  bool is_default;       // chosen by `all`
  std::string workload;  // as failures name it
  std::string profile;
  sim::RunOptions options;
};

// What clients may do, and the marks that such universes reach besides those of every cluster.
struct WorkloadInfo final {
  const char* name;
  std::unique_ptr<sim::Workload> (*make)(sim::World& world);
  std::span<const marks::Mark> marks;
  sim::RunResult (*run_alone)(const ChosenRun&,
                              const sim::Tape*) = nullptr;  // instead of a cluster
  void (*configure)(ChosenRun& run) = nullptr;              // with `make`, only in the default mix
};

std::unique_ptr<sim::Workload> MakeKeyspacesWorkload(sim::World& world) {
  return std::make_unique<system::KeyspacesSimWorkload>(world);
}

std::unique_ptr<sim::Workload> MakeRangesWorkload(sim::World& world) {
  return std::make_unique<system::RangesSimWorkload>(world);
}

void ConfigureMixed(ChosenRun& run) {
  const bool is_calm = run.profile == "calm" || run.profile == "jitter";
  const bool is_traced = run.is_default && base::KeyedDraw(run.seed, "all.tracing", 0, 0) % 4 == 0;
  const mixed::Features features = mixed::Features::Draw(run.seed);
  run.options.make_workload = [=](sim::World& world) {
    return mixed::MakeWorkload(world, features, is_calm, is_traced);
  };
  absl::StrAppend(&run.workload, " with ", features.ToString(), is_traced ? "+tracing" : "");
}

void ConfigureSlots(ChosenRun& run) {
  // The slots of a node that restarts need another to move to.
  if (run.profile == "upgrade" && run.options.nodes == campaign::UniverseOptions().nodes)
    run.options.nodes = 4;
}

void ConfigureScaling(ChosenRun& run) {
  const uint64_t drawn = base::KeyedDraw(run.seed, "scaling.shape", 0, 0);
  const bool is_calm = run.profile == "calm" || run.profile == "jitter";
  int64_t least_factor = is_calm ? static_cast<int64_t>(1 + drawn / 4 % 3) : 3;
  if (run.options.nodes == campaign::UniverseOptions().nodes) {
    // A minority of four nodes is a minority of every three.
    if (drawn % 4 == 0) least_factor = 0;
    if (least_factor > 0) run.options.nodes = is_calm && drawn % 4 == 1 ? 6 : 4;
  }
  run.options.make_workload = [least_factor](sim::World& world) {
    // So that an interruption meets a restore in its middle.
    world.draws().FixLimit("ranges.restore_batch_writes", 6);
    auto workload = std::make_unique<system::RangesSimWorkload>(world);
    workload->EnableScaling(least_factor);
    return workload;
  };
}

void ConfigureSerial(ChosenRun& run) {
  serial::Configure(run.options);
  run.profile = "calm";
}

// For a run that chooses its own faults and length.
template <sim::RunOptions (*kChoose)(uint64_t seed)>
sim::RunResult RunDirected(const ChosenRun& run, const sim::Tape* replay) {
  sim::RunOptions options = kChoose(run.seed);
  options.profile = sim::WithSmallLimits(options.profile);
  options.recorder = run.options.recorder;
  options.on_world = run.options.on_world;
  return sim::RunSeed(run.seed, options, replay);
}

sim::RunOptions ChooseOperationsRun(uint64_t seed) {
  constexpr std::array kRuns = {operations::EncryptionRun, operations::EncryptionRun,
                                operations::DeploysRun,    operations::VolumesRun,
                                operations::VolumesRun,    operations::RolloutsRun};
  return kRuns[ChooseEvenly(seed, kRuns.size())]();
}

// For a run whose tape has only its limits and steps.
template <sim::RunResult (*kRun)(uint64_t seed, sim::Draws& steps)>
sim::RunResult WithSmallLimits(const ChosenRun& run, const sim::Tape* replay) {
  sim::SmallLimitsScope limits(run.seed, replay);
  marks::Counts outside_worlds;
  const sim::MarkScope listening(outside_worlds);
  sim::RunResult result = kRun(run.seed, limits.draws());
  for (const auto& [mark, count] : outside_worlds) result.marks[std::string(mark)] += count;
  result.tape = limits.tape();
  return result;
}

constexpr WorkloadInfo kWorkloads[] = {
    {"all", nullptr, {}},
    {"mixed", nullptr, {}, nullptr, ConfigureMixed},
    {"documents", nullptr, {}, RunDirected<ChooseDocumentsRun>},
    {"sharing", nullptr, {}, RunDirected<ChooseSharingRun>},
    {"sync", nullptr, {}, RunDirected<ChooseSyncRun>},
    {"clocks", nullptr, {}, RunDirected<ChooseClocksRun>},
    {"replication", nullptr, {}, WithSmallLimits<replication::RunReplication>},
    {"components", nullptr, {}, RunDirected<components::ComponentsRun>},
    {"commands", nullptr, {}, RunDirected<ChooseCommandsRun>},
    {"hub-machine", nullptr, {}, RunDirected<docs::alone::ChooseRun>},
    {"keyspaces", MakeKeyspacesWorkload, {}},
    {"kv", MakeKvWorkload, kv::kMarks},
    {"kv-api", nullptr, {}, WithSmallLimits<mixed::RunKvApi>},
    {"kv-machine", nullptr, {}, WithSmallLimits<mixed::RunKvMachine>},
    {"kv-methods", nullptr, {}, WithSmallLimits<mixed::RunKvMethods>},
    {"kv-models", nullptr, {}, WithSmallLimits<mixed::RunKvModels>},
    {"kubernetes", mixed::MakePreset<mixed::Preset::kKubernetes>, {}},
    {"kv-tools", nullptr, {}, WithSmallLimits<mixed::RunKvTools>},
    {"leases", mixed::MakePreset<mixed::Preset::kLeases>, kv::kLeaseMarks},
    {"lifecycle", nullptr, {}, RunDirected<operations::LifecycleRun>},
    {"log", nullptr, {}, WithSmallLimits<RunLogs>},
    {"on-call", nullptr, {}, RunDirected<operations::OnCallRun>},
    {"operations", nullptr, {}, RunDirected<ChooseOperationsRun>},
    {"partitions", MakeRangesWorkload, ranges::kStateMarks},
    {"queries", nullptr, {}, RunDirected<ChooseQueriesRun>},
    {"recall", nullptr, {}, RunDirected<ChooseRecallRun>},
    {"scaling", nullptr, ranges::kStateMarks, nullptr, ConfigureScaling},
    {"serial", nullptr, {}, nullptr, ConfigureSerial},
    {"service", MakeServiceWorkload, {}},
    {"service-api", nullptr, {}, RunDirected<services::ServiceApiRun>},
    {"service-machine", nullptr, {}, WithSmallLimits<services::RunServiceMachine>},
    {"slots", MakeSlotsWorkload, {}, nullptr, ConfigureSlots},
    {"users", mixed::MakePreset<mixed::Preset::kUsers>, {}},
    {"watches", mixed::MakePreset<mixed::Preset::kWatches>, {}},
};

absl::StatusOr<const WorkloadInfo*> FindWorkload(const std::string& name) {
  for (const WorkloadInfo& info : kWorkloads) {
    if (info.name == name) return &info;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("--workload ", name, ": known are ", WorkloadNames()));
}

std::vector<std::string> KnownMarks(const WorkloadInfo& workload) {
  std::vector<std::string> names;
  if (workload.name == std::string_view("all")) {
    for (const sim::Promise& promise : sim::Promises())
      names.insert(names.end(), promise.marks.begin(), promise.marks.end());
    return names;
  }
  for (const marks::Mark& mark : raft::kMarks) names.emplace_back(mark.name);
  for (const marks::Mark& mark : replica::kLogMarks) names.emplace_back(mark.name);
  for (const marks::Mark& mark : replica::kMarks) names.emplace_back(mark.name);
  for (const marks::Mark& mark : replica::kNodeMarks) names.emplace_back(mark.name);
  for (const marks::Mark& mark : workload.marks) names.emplace_back(mark.name);
  return names;
}

// Without faults the disk is not the subject. But the KV's client threads need RocksDB's views, and
// a replica that moves away must drop its log.
void MaybeStoreInMemory(ChosenRun& run) {
  if (run.profile != "jitter" || (run.workload != "partitions" && run.workload != "service"))
    return;
  run.options.open_stores = OpenMemory;
  run.options.make_workload = [make = run.options.make_workload](sim::World& world) {
    return Accompany(make(world), std::make_unique<WholeLog>());
  };
}

// For the workloads without `make`.
sim::RunResult RunChosen(const campaign::UniverseOptions& options, uint64_t seed,
                         sim::RunOptions common, const sim::Tape* replay) {
  ChosenRun run{seed, options.workload == "all", options.workload, options.profile,
                std::move(common)};
  if (run.is_default || run.workload == "scaling") {
    const SeedChoice choice =
        run.is_default ? ChooseForSeed(seed) : ChooseFaults(seed, run.workload);
    run.workload = choice.workload;
    if (run.profile == campaign::UniverseOptions().profile) {
      run.profile = choice.profile_name;
      run.options.profile = choice.profile;
    }
  }
  const WorkloadInfo& workload = *FindWorkload(run.workload).value();
  run.options.make_workload = workload.make;
  if (workload.configure) workload.configure(run);
  if (run.is_default) {
    if (!workload.run_alone && run.workload != "serial")
      CondenseSomeRuns(seed, run.workload, run.options);
    MaybeStoreInMemory(run);
    sim::MaybeScheduleBackups(seed, run.options);
  }
  sim::RunResult result = workload.run_alone ? workload.run_alone(run, replay)
                                             : sim::RunSeed(seed, run.options, replay);
  ++result.marks[absl::StrCat("workload.", workload.name)];
  if (workload.run_alone) return result;
  ++result.marks["profile." + run.profile];
  if (result.violation)
    absl::StrAppend(&result.violation->where, "; workload ", run.workload, ", profile ",
                    run.profile);
  return result;
}

}  // namespace

std::string WorkloadNames() {
  std::set<std::string> names;
  for (const WorkloadInfo& info : kWorkloads) names.insert(info.name);
  return absl::StrJoin(names, ", ");
}

bool IsRareMark(std::string_view mark) {
  static constexpr std::string_view kRare[] = {
      raft::kMarkCaretaker.name,
      raft::kMarkLateSnapshot.name,
      raft::kMarkLetsOthersLead.name,
      replica::kMarkAnswerInSnapshot.name,
      replica::kMarkCompactedPastFollower.name,
      replica::kMarkLogWaitsForSpace.name,
      replica::kMarkScrubFoundLog.name,
      replica::kMarkScrubFoundStore.name,
      replica::kMarkSnapshotResumed.name,
      replica::kMarkSnapshotOvertakes.name,
      replica::kMarkStoreWaitsForSpace.name,
  };
  return std::find(std::begin(kRare), std::end(kRare), mark) != std::end(kRare);
}

absl::StatusOr<sim::RunOptions> MakeRunOptions(const campaign::UniverseOptions& options) {
  sim::RunOptions run;
  ASSIGN_OR_RETURN(run.profile, campaign::LoadProfile(options.profile));
  if (options.store == "rocks") {
    run.open_stores = sim::OpenSimulatedRocks;
  } else if (options.store == "memory") {
    run.open_stores = OpenMemory;
    // (Nor may a rare path compact it.)
    run.profile.fault_point_site_percent.on_ppm = 0;
  } else {
    return absl::InvalidArgumentError(
        absl::StrCat("--store ", options.store, ": known are rocks and memory"));
  }
  ASSIGN_OR_RETURN(const WorkloadInfo* const workload, FindWorkload(options.workload));
  run.make_workload = [options, make = workload->make](sim::World& world) {
    std::unique_ptr<sim::Workload> made = make(world);
    if (options.store == "memory") made = Accompany(std::move(made), std::make_unique<WholeLog>());
    if (options.is_astray) made = Accompany(std::move(made), std::make_unique<Nondeterminism>());
    return made;
  };
  if (workload->make == nullptr) {
    if (options.store == "memory" || options.is_astray) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--workload ", options.workload,
          " supports neither --store memory nor --plant-nondeterminism; use --workload kv"));
    }
    run.for_seed = std::bind_front(RunChosen, options);
  }
  run.marks = KnownMarks(*workload);
  run.horizon = options.is_short ? Seconds(15) : Seconds(60);
  run.nodes = options.nodes;
  run.shards = options.shards;
  run.clients = options.clients;
  run.operations_per_second = options.operations_per_second;
  return run;
}

}  // namespace lockstep::cli
