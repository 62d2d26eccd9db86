#include "sim/cluster/run.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/limits.h"
#include "framework/base/utf8.h"
#include "sim/cluster/command_journal.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/run_hooks.h"
#include "sim/cluster/shard_count.h"
#include "sim/mark_scope.h"

namespace lockstep::sim {
namespace {

constexpr Duration kDefaultHorizon = Seconds(60);

// Reads by lease, with clocks that differ in speed by as much as the product was told, or by more.
void ShapeLeases(World& world, ClusterShape& shape) {
  Draws& draws = world.draws();
  FaultRates& rates = world.rates();
  shape.read_lease = rates.read_lease != 0;
  shape.clocks.freezes = rates.clock_freeze_every_ns > 0;
  if (shape.read_lease) {
    rates.clock_drift_ppm =
        std::max(rates.clock_drift_ppm, draws.LogUniform("shape.lease_drift", 0, 10, 30'000, 10));
    // A drift that nobody could measure would prove nothing.
    if (rates.clock_extremes != 0) {
      rates.clock_drift_ppm = std::max(
          rates.clock_drift_ppm, draws.LogUniform("shape.lease_extreme", 0, 20'000, 100'000, 10));
    }
    const uint64_t drift = rates.clock_drift_ppm;
    // One fast, one slow, and a little for rounding.
    const uint64_t needed = 2 * drift + 4 * drift * drift / kMillion + 2;
    shape.clocks.leases_hold = !draws.Chance("shape.lease_beyond", 0, kMillion / 4);
    if (shape.clocks.leases_hold) shape.clocks.freezes = false;
    shape.lease_drift_ppm = static_cast<uint32_t>(shape.clocks.leases_hold ? needed : needed / 10);
  }
  shape.clocks.drift_ppm = static_cast<int64_t>(rates.clock_drift_ppm);
}

// Several times what the nodes admit at once, so that most of it is refused.
void ShapeOverload(World& world, ClusterShape& shape) {
  FaultRates& rates = world.rates();
  if (rates.overload == 0) return;
  Draws& draws = world.draws();
  shape.clients *= 3;
  shape.operations_per_second *= 4;
  shape.log_bytes_retained = draws.LogUniform("overload.retained", 0, 256, 8 * 1024, 8 * 1024);
  shape.proposals.count_max = draws.Range("overload.pending", 0, 1, 6, 6);
  shape.proposals.bytes_max = draws.LogUniform("overload.pending_bytes", 0, 150, 4'000, 4'000);
  // Others wait for their turn, or nobody does.
  shape.proposals.waiting_bytes_max = draws.LogUniform("overload.waiting", 0, 1, 4'000, 1);
  // As with large values: their bytes reach the bound first.
  if (draws.Chance("overload.large", 0, kMillion / 2)) {
    shape.proposals.count_max = ClusterShape{}.proposals.count_max;
  }
  // How long an answer may take before fewer are let in.
  shape.proposals.wait_max = Nanoseconds(static_cast<int64_t>(
      draws.LogUniform("overload.wait_max", 0, 4'000'000, 2'000'000'000, 2'000'000'000)));
  shape.uncommitted_bytes_max = draws.LogUniform("overload.uncommitted", 0, 100, 16'000, 16'000);
  // What a follower takes at once is more than its bound.
  rates.append_bytes_max = std::min<uint64_t>(rates.append_bytes_max, 2048);
}

// Where no request may fail, none may be refused: the logs have room.
void ShapeUpgrades(World& world, ClusterShape& shape) {
  if (world.rates().upgrades == 0) return;
  const ClusterShape roomy;
  shape.log_bytes_retained = std::max(shape.log_bytes_retained, roomy.log_bytes_retained);
  shape.log_bytes_max = roomy.log_bytes_max;
  shape.unapplied_max = roomy.unapplied_max;
}

ClusterShape ShapeOf(World& world, const RunOptions& options) {
  ClusterShape shape;
  // (A tape may say that fewer will do.)
  Draws& draws = world.draws();
  shape.nodes = static_cast<uint32_t>(
      std::max<uint64_t>(1, draws.Given("shape.nodes", 0, options.nodes, options.nodes)));
  shape.clients =
      static_cast<uint32_t>(draws.Given("shape.clients", 0, options.clients, options.clients));
  if (world.rates().member_change_every_ns > 0) shape.spares = 4;
  shape.operations_per_second = options.operations_per_second;
  shape.shards = options.shards != 0 ? options.shards : DrawShardCount(draws);
  // Small logs make rotation, truncation and snapshots everyday events.
  // (Whole pages.)
  shape.log_segment_bytes = 4096 * world.draws().LogUniform("shape.segment", 0, 4, 256, 64);
  if (draws.Chance("shape.log_grows_briefly", 0, kMillion / 2)) {
    shape.log_growing_bytes_max = shape.log_segment_bytes / 16;
  }
  shape.log_bytes_retained =
      world.draws().LogUniform("shape.retained", 0, 2 * 1024, 256 * 1024, 128 * 1024);
  // As with very many groups.
  if (draws.Chance("shape.crowded_logs", 0, kMillion / 8)) {
    shape.log_bytes_max = draws.LogUniform("shape.log_bytes_max", 0, 512, 64 * 1024, 64 * 1024);
  }
  // On the disk it is short, too, or never old.
  shape.log_kept_bytes_max = shape.log_segment_bytes * draws.Range("shape.log_kept", 0, 2, 8, 8);
  if (draws.Chance("shape.log_ages", 0, kMillion / 3)) {
    shape.log_kept_for_max = Nanoseconds(static_cast<int64_t>(
        draws.LogUniform("shape.log_kept_for", 0, 1'000'000'000, 20'000'000'000, 20'000'000'000)));
  }
  // Elsewhere whoever lacks more than the memory has gets a snapshot.
  if (draws.Chance("shape.log_for_followers", 0, kMillion / 3)) {
    shape.log_followers_bytes_max =
        shape.log_segment_bytes * draws.Range("shape.log_followers", 0, 2, 32, 32);
  }
  // Whoever has a few entries to apply is late already.
  if (draws.Chance("shape.late_appliers", 0, kMillion / 6)) {
    shape.unapplied_max = draws.LogUniform("shape.unapplied", 0, 4, 200, 200);
  }
  // Without the hint, writes that concern terms and votes are rare enough to be forgotten.
  shape.saves_commit = !world.draws().Chance("shape.no_commit_hint", 0, kMillion / 6);
  // A handshake costs a thousand events' worth of time, so few universes have them. (Whoever joins
  // there asks in the clear.)
  shape.peer_tls = shape.spares == 0 && draws.Chance("shape.peer_tls", 0, kMillion / 24);
  if (draws.Chance("shape.scrubs", 0, 2 * (kMillion / 3))) {
    shape.scrub.bytes_per_second =
        draws.LogUniform("shape.scrub_rate", 0, 64 * 1024, 16 * 1024 * 1024, 1024 * 1024);
    shape.scrub.interval = Nanoseconds(static_cast<int64_t>(
        draws.LogUniform("shape.scrub_interval", 0, 200'000'000, 5'000'000'000, 1'000'000'000)));
  }
  // Nodes are upgraded and taken back all the time.
  shape.mixes_versions = draws.Chance("shape.mixes_versions", 0, kMillion / 5);
  // Chunks of a few rows: connections break between them.
  shape.snapshots.chunk_bytes = draws.LogUniform("shape.chunk", 0, 256, 64 * 1024, 256 * 1024);
  shape.snapshots.bytes_per_second = 0;
  if (draws.Chance("shape.slow_snapshots", 0, kMillion / 2)) {
    shape.snapshots.bytes_per_second =
        draws.LogUniform("shape.snapshot_rate", 0, 16 * 1024, 512 * 1024, 512 * 1024);
  }
  // Where they are to break, there has to be a middle.
  if (world.rates().snapshot_break_percent > 0) {
    shape.snapshots.chunk_bytes = std::min<uint64_t>(shape.snapshots.chunk_bytes, 512);
    shape.snapshots.bytes_per_second =
        draws.LogUniform("shape.broken_snapshot_rate", 0, 16 * 1024, 64 * 1024, 64 * 1024);
  }
  // A node with hardly any memory to spare refuses, or lets wait.
  if (draws.Chance("shape.short_of_memory", 0, kMillion / 6)) {
    shape.uncommitted_bytes_max = draws.LogUniform("shape.uncommitted", 0, 100, 5'000, 5'000);
    shape.response_bytes_max =
        limits::kResponseRoomBytes * draws.Range("shape.response_rooms", 0, 1, 4, 4);
  }
  ShapeOverload(world, shape);
  ShapeUpgrades(world, shape);
  ShapeLeases(world, shape);
  if (world.rates().upgrades != 0) {
    shape.upgrades = true;
    shape.spares = 0;
    // Which would break something, or refuse somebody.
    shape.mixes_versions = shape.peer_tls = false;
    shape.uncommitted_bytes_max = ClusterShape{}.uncommitted_bytes_max;
    shape.response_bytes_max = ClusterShape{}.response_bytes_max;
  }
  shape.guards_replays =
      world.rates().drills != 0 && draws.Chance("shape.guards_replays", 0, kMillion / 3);
  shape.has_priorities = world.rates().priorities != 0;
  shape.quiesces = world.rates().quiesce != 0;
  if (shape.spares == 0) {
    shape.busy_groups = static_cast<uint32_t>(world.rates().busy_groups);
    shape.more_groups =
        std::max(shape.busy_groups, static_cast<uint32_t>(world.rates().more_groups));
  }
  // (A tape may ask for more.)
  shape.image_period = draws.Given("shape.image_period", 0, shape.image_period, shape.image_period);
  return shape;
}

// Every block of a store may be damaged, and is mended after the comparison that finds it.
constexpr int kComparisons = 8;

// How a run with attrition ended, by Shortage.
constexpr std::string_view kShortageMarks[] = {"copies.enough", "copies.commit_lost",
                                               "copies.too_few_states", "copies.too_few_votes",
                                               "copies.too_few_nodes"};

class Run final : public RunControl {
 public:
  Run(World& world, Cluster& cluster, std::vector<Workload*> workloads, const RunOptions& options)
      : world_(world), cluster_(cluster), workloads_(std::move(workloads)), options_(options) {
    const auto usual = static_cast<uint64_t>(options.horizon.count());
    horizon_ =
        Nanoseconds(static_cast<int64_t>(world.draws().Given("shape.horizon", 0, usual, usual)));
    const auto limit = static_cast<uint64_t>(options.recovery_limit.count());
    recovery_limit_ =
        Nanoseconds(static_cast<int64_t>(world.draws().Given("shape.recovery", 0, limit, limit)));
  }

  // The phases of a run; returns the first violation.
  std::optional<checkers::Violation> RunPhases() {
    const auto never = [] { return false; };
    // Two thirds disasters, then recovery under load, then silence.
    cluster_.Start();
    if (hooks_ != nullptr) hooks_->Start(cluster_, options_);
    While([&] { return start_ + horizon_ * 2 / 3; }, never);
    cluster_.Heal();
    if (hooks_ != nullptr) hooks_->Heal();
    While([&] { return start_ + horizon_ * 5 / 6; }, never);
    if (HasFailed()) return FirstViolation();
    cluster_.StopClients();
    // Beyond the fault budget nobody has to be alive; what was answered must be true all the same.
    if (Exempts(!cluster_.must_converge(), {"exemption.beyond_fault_budget"})) {
      BecomesWhole(horizon_);
      if (auto violation = FirstViolation()) return violation;
      // With no node left to read, this compares what the replicas wrote while they ran.
      bool met_damage = false;
      return cluster_.CompareStates(met_damage);
    }
    std::optional<checkers::Violation> violation = CheckRecovers();
    if (!cluster_.has_attrition()) return violation;
    const Shortage shortage = violation ? cluster_.WorstShortage() : Shortage::kNone;
    ++world_.marks()[kShortageMarks[static_cast<size_t>(shortage)]];
    const bool is_excused = shortage != Shortage::kNone && violation->oracle == "liveness";
    return Exempts(is_excused, {"exemption.too_few_copies"}) ? FirstViolation() : violation;
  }

  VirtualTime now() const override { return world_.now(); }

  uint64_t AbstractState() override { return cluster_.AbstractState(); }

  void GoFresh(uint64_t salt) override {
    world_.GoFresh(salt, options_.profile);
    FitDisasters(world_.rates(), options_.horizon);
    horizon_ = options_.horizon;
    cluster_.GoFresh();
    if (hooks_ != nullptr) hooks_->GoFresh();
  }

 private:
  // The healed cluster converges and passes the final checks.
  std::optional<checkers::Violation> CheckRecovers() {
    for (int comparison = 0; comparison < kComparisons; ++comparison) {
      const bool whole = BecomesWhole(comparison == 0 ? horizon_ : world_.now() - start_);
      if (HasFailed()) return FirstViolation();
      if (!whole) {
        if (auto pending = Pending(); pending && has_converged_) return pending;
        return checkers::Violation{
            "liveness",
            absl::StrCat("not whole again after healing: ", cluster_.DescribeProgress()),
            "cluster"};
      }
      bool met_damage = false;
      if (auto violation = cluster_.CompareStates(met_damage)) return violation;
      if (!met_damage) {
        if (auto violation = cluster_.CheckClone()) return violation;
        if (auto violation = cluster_.CheckReads()) return violation;
        if (auto violation = cluster_.CheckScrubbed()) return violation;
        if (auto violation = cluster_.CheckLogs()) return violation;
        if (auto violation = FirstViolation()) return violation;
        if (auto violation = cluster_.CheckReleased()) return violation;
        if (auto violation = cluster_.CheckLeadership()) return violation;
        if (auto violation = cluster_.CheckRecovery()) return violation;
        if (auto violation = cluster_.oracle().violation()) return violation;
        return cluster_.CheckRedeploy();
      }
      // Rot that nobody had read before. Whoever has it needs a moment to notice that it does.
      While([stop = world_.now() + Seconds(2)] { return stop; }, [] { return false; });
    }
    return checkers::Violation{"liveness", "a store is as damaged as before", "cluster"};
  }

  bool HasFailed() const {
    return cluster_.oracle().violation().has_value() ||
           std::any_of(workloads_.begin(), workloads_.end(),
                       [](const Workload* workload) { return workload->HasFailed(); });
  }
  // What replicas did wrong is the cause of what clients saw.
  std::optional<checkers::Violation> FirstViolation() {
    if (cluster_.oracle().violation()) return cluster_.oracle().violation();
    for (size_t i = 0; i < workloads_.size(); ++i) {
      auto violation = workloads_[i]->Check();
      if (!violation) continue;
      if (i > 0) absl::StrAppend(&violation->where, " of group ", i + 1);
      return violation;
    }
    return std::nullopt;
  }

  // Waits for it, for so long after the start and the limit on recovery behind that.
  bool BecomesWhole(Duration after_start) {
    const bool must = cluster_.must_converge();
    bool is_whole = false;
    While([&] { return start_ + after_start + recovery_limit_; },
          [&] {
            if (!cluster_.clients_done()) return false;
            is_whole = !must || IsSettled();
            return is_whole || cluster_.WorstShortage() == Shortage::kNodes;
          });
    return is_whole;
  }

  bool IsSettled() {
    if (!cluster_.Converged()) return false;
    has_converged_ = true;
    return !Pending();
  }

  std::optional<checkers::Violation> Pending() {
    return hooks_ != nullptr ? hooks_->Pending() : std::nullopt;
  }

  // Runs until `done`, the limit, or a violation.
  template <typename Limit, typename Done>
  bool While(const Limit& limit, const Done& done) {
    while (!HasFailed() && world_.now() < limit()) {
      if (done()) return true;
      if (options_.on_look) options_.on_look(*this);
      // The bounds assume the small requests of Lockstep's own workloads.
      hooks_ != nullptr ? hooks_->Look() : cluster_.CheckBounds();
      cluster_.CheckOutages();
      const VirtualTime stop = std::min(limit(), world_.now() + options_.look_interval);
      world_.RunUntil(stop);
    }
    return done();
  }

  World& world_;
  Cluster& cluster_;
  std::vector<Workload*> workloads_;  // by group
  const RunOptions& options_;
  const VirtualTime start_ = world_.now();
  RunHooks* const hooks_ = workloads_.front()->hooks();
  bool has_converged_ = false;  // at some time after the clients had returned
  Duration horizon_{0};
  Duration recovery_limit_{0};
};

// Copies what the world knows. Destroying the cluster afterwards adds events that do not count.
void NoteWorld(World& world, const RunOptions& options, RunResult& result) {
  world.set_recorder(nullptr);
  result.hash = world.log().hash();
  result.events = world.log().count();
  result.checkpoints = world.log().checkpoints();
  result.virtual_time = world.now() - VirtualTime{};
  result.faults = world.faults();
  for (const std::string& mark : options.marks) result.marks[mark] = 0;
  for (const auto& [mark, count] : world.marks()) result.marks[std::string(mark)] += count;
  result.tape = world.draws().tape();
  result.unused_entries = world.draws().unused_replay_entries();
}

void NoteCluster(Cluster& cluster, const RunOptions& options, RunResult& result) {
  const Oracle& oracle = cluster.oracle();
  result.applied = oracle.applied_count();
  result.pairs = oracle.pairs();
  result.process_failures = cluster.process_failures();
  result.commands_hash = oracle.journal().hash();
  if (options.lists_commands) result.commands = oracle.journal().Lines();
  if (!result.violation) return;
  const auto& write = oracle.differing_write();
  const std::string& name = result.violation->oracle;
  if (write && write->verdict != result.violation->verdict &&
      (name == "convergence" || name == write->oracle)) {
    absl::StrAppend(&result.violation->verdict, "; ", write->verdict);
  }
  for (const auto& node : cluster.nodes()) {
    absl::StrAppend(&result.last_events, "--- node ", node->id().value(), "\n");
    for (const std::string& line : node->trace().Lines()) {
      absl::StrAppend(&result.last_events, line, "\n");
    }
  }
}

// `workloads` holds that of the first group, and gets those of the others.
void RunCluster(World& world, const RunOptions& options,
                std::vector<std::unique_ptr<Workload>>& workloads, RunResult& result) {
  RunHooks* const hooks = workloads.front()->hooks();
  ClusterShape shape = ShapeOf(world, options);
  shape.shown = options.shown;
  shape.fiber_stack_bytes = options.fiber_stack_bytes;
  if (hooks != nullptr || workloads.front()->HostsGroups()) {
    shape.more_groups = shape.busy_groups = 0;
  }
  if (workloads.front()->PlacesGroups()) world.rates().core_only = 0;
  if (hooks != nullptr) shape.mixes_versions = false;
  std::vector<Workload*> borrowed = {workloads.front().get()};
  while (workloads.size() <= shape.more_groups) {
    borrowed.push_back(workloads.emplace_back(options.make_workload(world)).get());
  }
  Cluster cluster(world, shape, borrowed, options.open_stores);
  borrowed.resize(1 + shape.busy_groups);
  result.violation = Run(world, cluster, borrowed, options).RunPhases();
  result.shards = shape.shards;
  NoteWorld(world, options, result);
  NoteCluster(cluster, options, result);
  if (hooks != nullptr) hooks->Stop();
}

// Results travel as JSON and XML, and a user's message may hold any bytes.
void ReplaceInvalidUtf8(std::string& text) {
  for (size_t at = 0; at < text.size();) {
    const size_t length = base::Utf8Length(std::string_view(text).substr(at));
    if (length == 0) text[at] = '?';
    at += length;
  }
}

}  // namespace

void FitDisasters(FaultRates& rates, Duration horizon) {
  const auto part = static_cast<uint64_t>(horizon / Milliseconds(1));
  const auto whole = static_cast<uint64_t>(kDefaultHorizon / Milliseconds(1));
  for (uint64_t FaultRates::*interval : {&FaultRates::partition_every_ns,
                                         &FaultRates::clog_every_ns,
                                         &FaultRates::slow_disk_every_ns,
                                         &FaultRates::hung_disk_every_ns,
                                         &FaultRates::clock_step_every_ns,
                                         &FaultRates::kill_every_ns,
                                         &FaultRates::cluster_power_loss_every_ns,
                                         &FaultRates::pause_every_ns,
                                         &FaultRates::disk_full_every_ns,
                                         &FaultRates::damage_every_ns,
                                         &FaultRates::lost_node_every_ns,
                                         &FaultRates::disk_swap_every_ns,
                                         &FaultRates::clock_freeze_every_ns,
                                         &FaultRates::member_change_every_ns,
                                         &FaultRates::siege_every_ns,
                                         &FaultRates::states_given_up_every_ns,
                                         &FaultRates::wrong_flags_every_ns,
                                         &FaultRates::moved_directory_every_ns,
                                         &FaultRates::cloned_disk_every_ns,
                                         &FaultRates::wrong_clock_every_ns}) {
    rates.*interval = rates.*interval * part / whole;
  }
}

GroupId GroupOf(const checkers::Violation& violation) {
  constexpr std::string_view kWord = "group ";
  const size_t at = violation.where.find(kWord);
  uint64_t group = 1;
  if (at != std::string::npos) {
    const std::string digits = violation.where.substr(at + kWord.size());
    group = std::strtoull(digits.c_str(), nullptr, 10);
  }
  return GroupId(std::max<uint64_t>(1, group));
}

RunResult RunSeed(uint64_t seed, const RunOptions& options, const Tape* replay) {
  if (options.for_seed) {
    RunOptions rest = options;
    rest.for_seed = nullptr;
    return options.for_seed(seed, std::move(rest), replay);
  }
  RunResult result;
  result.seed = seed;
  World world(seed, options.profile, replay);
  const MarkScope final_checks(world.marks());
  world.set_recorder(options.recorder);
  if (options.on_world) options.on_world(world);
  FitDisasters(world.rates(), options.horizon);
  std::vector<std::unique_ptr<Workload>> workloads;
  workloads.push_back(options.make_workload(world));
  if (RunHooks* const hooks = workloads.front()->hooks(); hooks != nullptr && options.nodes == 0) {
    result.violation = hooks->RunWithoutCluster(options);
    NoteWorld(world, options, result);
  } else {
    RunCluster(world, options, workloads, result);
  }
  for (const auto& workload : workloads) {
    result.invoked += workload->invoked();
    result.completed += workload->completed();
  }
  if (result.violation) {
    ReplaceInvalidUtf8(result.violation->verdict);
    ReplaceInvalidUtf8(result.violation->where);
    ReplaceInvalidUtf8(result.last_events);
  }
  return result;
}

}  // namespace lockstep::sim
