#include "sim/cluster/cluster.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/members/agreement.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/outdated.h"
#include "framework/node/peers/join.h"
#include "framework/node/threads/client_threads.h"
#include "framework/raft/configuration.h"
#include "framework/replica/replay_check.h"
#include "sim/cluster/disk_history.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/loss_claims.h"
#include "sim/cluster/operator_mistakes.h"
#include "sim/cluster/premises/flush_watch.h"
#include "sim/cluster/premises/peer_premises.h"
#include "sim/cluster/recovery_drill.h"
#include "sim/cluster/redeploy_drill.h"
#include "sim/cluster/rival_drill.h"
#include "sim/cluster/simulated_store.h"

namespace lockstep::sim {
namespace {

constexpr uint16_t kClientPort = 2379;
constexpr uint16_t kPeerPort = 2380;
// The client port of the first group; that of the next one is so much higher.
constexpr uint64_t kGroupPorts = 100;
// Of each busy group but the first, and what their numbers begin with.
constexpr uint32_t kClientsOfBusyGroup = 2;
constexpr uint32_t kClientNumbers = 1000;
constexpr Duration kShortestElection = Milliseconds(100);
constexpr int64_t kFailuresWithoutPause = 4;
constexpr Duration kStableRun = Seconds(20);

std::string HostOf(uint32_t index) { return absl::StrCat("n", index + 1); }

// Members that run a newer program have asked for a protocol that the oldest one lacks.
constexpr marks::Mark kMarkProtocolRaised{"upgrade.protocol_raised"};

// A follower may apply an agreement before its leader does, so the proposal counts too.
bool ShowsRaisedProtocol(const replica::Replica* sender, const raft::Message& message) {
  if (sender != nullptr && sender->agreed_version() > wire::kProtocolVersionMin) return true;
  const auto* const append = std::get_if<raft::AppendRequest>(&message.body);
  return append != nullptr && std::ranges::any_of(append->entries, [](const raft::Entry& entry) {
           return entry.kind == raft::EntryKind::kCommand &&
                  replica::VersionProposed(entry.payload).value_or(0) > wire::kProtocolVersionMin;
         });
}

}  // namespace

// What belongs to one node besides the machine itself: its current process.
struct Cluster::Member final {
  explicit Member(SimNode& node) : disk(node.disk()) {}

  // How long whoever starts processes waits for one that has ended itself: the longer, the more
  // often it has done so within a second.
  Duration PauseAfterFailure(VirtualTime now) {
    failures_in_a_row = now - booted < Seconds(1) ? failures_in_a_row + 1 : 1;
    if (failures_in_a_row < kFailuresWithoutPause) return Duration(0);
    return std::min<Duration>(Milliseconds(20) * failures_in_a_row, Seconds(1));
  }

  // The other members know the node's data directory, which it is about to lose.
  static void ExpectRefusal(Cluster& cluster, NodeId id) {
    const auto list = cluster.Members();
    for (const replica::Member& other : list->members) {
      replica::Shard* const shard = cluster.ShardOf(*cluster.nodes_[other.id.value() - 1], kGroup);
      if (other.id == id || shard == nullptr) continue;
      const ShardId home = shard->environment().shard;
      cluster.members_[other.id.value() - 1]->peers.Expect(
          id, home, {list->Find(id)->directory(home), shard->RememberedStart(id)});
    }
  }

  // Runs one shard, with oracles on its peer port and its trace.
  absl::Status RunShard(Fiber& fiber, Cluster& cluster, runtime::Environment& real) {
    const size_t target = real.node.value() - 1;
    const Atlas& atlas = cluster.nemesis_->atlas();
    const std::string node = absl::StrCat("node ", real.node.value());
    const auto network = peers.Watch(real.network, *options, [&](BrokenPremise broken) {
      if (!broken || Exempts(is_wiped, {"exemption.wiped_disk"})) return;
      if (broken->oracle == "handshake" &&
          Exempts(disk.has_ever_read_corruption(), {"exemption.peers_forgotten"}))
        return;
      cluster.oracle_.Report({{broken->oracle, node + " " + broken->verdict, node}});
    });
    LossClaims claims(real.trace, cluster.world_, disk, atlas.MaySpoil(target),
                      [&](const char* verdict) {
                        if (!MayLoseData(cluster, real, verdict))
                          cluster.oracle_.Report({{"healthy state", verdict, node}});
                      });
    runtime::Environment watched{real.node,    real.shard,        real.scheduler, real.clock,
                                 real.random,  *network,          real.disk,      real.offload,
                                 real.mailbox, real.fault_points, claims};
    return replica::RunNode(fiber, watched, *options, *shared, stops->at(real.shard.value()));
  }

  // Whether a loss that no disk fault explains has another cause.
  bool MayLoseData(Cluster& cluster, const runtime::Environment& real,
                   std::string_view verdict) const {
    const std::string store =
        absl::StrCat(replica::ShardPath(real.shard), "/", options->store_name, "/CURRENT");
    const bool is_in_memory = cluster.nodes_[real.node.value() - 1]->disk().Find(store) == nullptr;
    return Exempts(is_wiped, {"exemption.wiped_disk"}) ||
           Exempts(is_in_memory && verdict == LossClaims::kLostState,
                   {"exemption.store_in_memory"});
  }

  // Whether the status says that the program is too old, and a newer one has left it behind.
  bool IsOutdated(World& world, const absl::Status& status) const {
    if (!absl::StrContains(status.message(), "newer program")) return false;
    if (absl::StrContains(status.message(), "state machine version"))
      return world.faults().of(FaultClass::kUpgrade) > 0;
    // A newer program may have raised the format of the directory by itself.
    return options->protocol_version_max < wire::kProtocolVersion &&
           (has_run_newest || WasReached(world, kMarkProtocolRaised));
  }

  // Whether a fault explains that the process has ended itself with this status.
  bool MayExit(Cluster& cluster, NodeId id, const absl::Status& status) const {
    World& world = cluster.world_;
    const Atlas& atlas = cluster.nemesis_->atlas();
    const size_t target = id.value() - 1;
    // A killed process runs on until it suspends, and all its devices fail.
    if (!cluster.nodes_[target]->process().alive()) return true;
    const bool is_corrupt =
        atlas.Spoiled(target) ? disk.has_ever_read_corruption() : disk.bad_reads().of_corrupt_file;
    if (Exempts(disk.has_error_since_start(), {"exemption.exit_on_disk_error"}) ||
        Exempts(is_corrupt, {"exemption.exit_on_corruption"}) ||
        Exempts(is_wiped || cluster.nemesis_->has_swapped_disk(id),
                {"exemption.exit_on_wrong_disk"}))
      return true;
    if (!absl::IsFailedPrecondition(status)) return false;
    const bool is_cloned = atlas.Spoiled(target) && world.faults().of(FaultClass::kDiskCloned) > 0;
    // The members that know of a removal may all be down by now.
    const auto list = cluster.Members();
    const bool is_removed = (list != nullptr && list->FindRemoved(id) != nullptr) ||
                            (WasReached(world, {"operator.removal_requested"}) &&
                             absl::StrContains(status.message(), "removed"));
    return Exempts(is_cloned, {"exemption.exit_beside_clone"}) ||
           Exempts(is_removed, {"exemption.exit_after_removal"}) ||
           Exempts(IsOutdated(world, status), {"exemption.exit_of_old_program"});
  }

  // It was not added, or a fault may have kept it from the members that know.
  static bool MayFailToJoin(Cluster& cluster, NodeId id) {
    using enum FaultClass;
    constexpr FaultClass kObstacles[] = {
        kLatencyTail, kReset,          kSilentReset,      kPartition,
        kClog,        kConnectRefused, kConnectBlackHole, kAcceptError,
        kSlowDisk,    kHungDisk,       kMonotonicFreeze,  kKill,
        kPowerLoss,   kPause};
    World& world = cluster.world_;
    const auto list = cluster.Members();
    return list == nullptr || list->Find(id) == nullptr || CountDiskErrors(world) > 0 ||
           WasReached(world, {"disk.was_filled"}) ||
           std::ranges::any_of(kObstacles,
                               [&](FaultClass fault) { return world.faults().of(fault) > 0; });
  }

  void LookForRepair(Cluster& cluster, SimNode& node) {
    // A hosted group may be dormant or not yet open, and then does not show what it has lost.
    if (!disk.AwaitsRepair() || cluster.workloads_.front()->HostsGroups()) return;
    const auto is_intact = [&](GroupId group) {
      const replica::Replica* const replica = cluster.ReplicaOf(node, group);
      return replica != nullptr && replica->CheckReadable().ok() && !replica->raft().state_lost() &&
             !replica->raft().hard_state().abstains;
    };
    if (std::ranges::all_of(cluster.served_, is_intact) &&
        std::ranges::all_of(cluster.idle_, is_intact))
      disk.NoteRepaired();
  }

  void StartClientThreads(World& world, SimNode& node) {
    const uint64_t max =
        std::min<uint64_t>(world.rates().client_threads_max, SimMailbox::kClientThreadsMax);
    if (max == 0) return;
    const auto count = static_cast<uint32_t>(
        std::min(world.draws().Range("shape.client_threads", node.id().value(), 0, max, 0), max));
    client_threads = std::make_unique<replica::ClientThreads>(*options, shared->directory, count);
    node.StartClientThreads(count,
                            std::bind_front(&replica::ClientThreads::Run, client_threads.get()));
  }

  DiskHistory disk;
  PeerPremises peers;
  bool may_boot = true;   // false: a spare that nobody has started
  bool is_wiped = false;  // its disk was, or set back: it is not what the oracles remember
  std::unique_ptr<SimDiskCore> copy;  // of its disk, if somebody made one
  uint64_t copied_start = 0;          // the newest that the copy knows
  bool is_older = false;              // the program that runs
  bool has_run_newest = false;        // the program with the newest protocol
  VirtualTime booted;
  std::optional<VirtualTime> failed;  // when it last ended by itself
  int64_t failures_in_a_row = 0;
  std::unique_ptr<replica::NodeOptions> options;
  std::unique_ptr<replica::NodeShared> shared;
  std::unique_ptr<replica::ClientThreads> client_threads;
  // By shard; set when the process is to stop in good order.
  std::unique_ptr<std::vector<fiber::Event>> stops;
  bool is_stopping = false;
};

struct Cluster::Client final {
  uint32_t index = 0;
  GroupId group;
  std::unique_ptr<ClientTurns> turns;
  std::unique_ptr<SimNode> node;
};

Cluster::Cluster(World& world, const ClusterShape& shape, std::vector<Workload*> workloads,
                 const StoreOpenerFactory& open_stores)
    : world_(world),
      shape_(shape),
      workloads_(std::move(workloads)),
      open_stores_(open_stores),
      log_image_([this](NodeId node, GroupId group) {
        const auto shard = static_cast<uint32_t>(group.value() % shape_.shards);
        return LogImage::Place{&nodes_.at(node.value() - 1)->disk(), kCluster, ShardId(shard),
                               replica::ShardPath(ShardId(shard)) + "/log"};
      }),
      oracle_(log_image_, shape.image_period),
      network_(world) {
  CHECK_GE(workloads_.size(), size_t{1} + shape_.busy_groups);
  CHECK_LE(shape_.busy_groups, shape_.more_groups);
  for (uint32_t i = 0; i <= shape_.more_groups; ++i) {
    (i <= shape_.busy_groups ? served_ : idle_).push_back(kGroup + i);
  }
  KeepClockBudget();
  if (shape_.peer_tls) {
    certificates_ = std::make_unique<PeerCertificates>(world);
    ++world.marks()["tls.short_certificates"];
  }
  std::vector<SimNode*> targets;
  for (uint32_t i = 0; i < shape_.nodes + shape_.spares; ++i) {
    nodes_.push_back(
        std::make_unique<SimNode>(world_, network_,
                                  SimNode::Options{.id = NodeId(i + 1),
                                                   .host = HostOf(i),
                                                   .shards = shape_.shards,
                                                   .stack_bytes = shape_.fiber_stack_bytes}));
    members_.push_back(std::make_unique<Member>(*nodes_.back()));
    members_.back()->may_boot = i < shape_.nodes;
    targets.push_back(nodes_.back().get());
  }
  AddClients(kGroup, 0, shape_.clients);
  for (uint32_t i = 1; i < served_.size(); ++i) {
    AddClients(served_[i], i * kClientNumbers, kClientsOfBusyGroup);
  }
  nemesis_ = std::make_unique<Nemesis>(
      world_, network_, std::move(targets), [this](SimNode& node) { Boot(node); },
      [this](SimNode& node) { CheckImage(node); });
  const auto shard_of = [this](SimNode& node, uint32_t shard) {
    return ShardOf(node, GroupId(shard));
  };
  const auto options_of = [this](SimNode& node) -> replica::NodeOptions& {
    return *members_[node.id().value() - 1]->options;
  };
  mistakes_ = std::make_unique<OperatorMistakes>(
      OperatorMistakes::Parts{world_, *this, *nemesis_, shape_, shard_of, options_of});
  for (Client& client : clients_) client.turns->set_silence(nemesis_->store_ambush());
  nemesis_->set_on_healthy_given_up([this](SimNode& node) {
    oracle_.Report(checkers::Violation{
        "healthy state", "its store was set aside, and nothing of its disk was broken",
        absl::StrCat("node ", node.id().value())});
  });
  for (auto& node : nodes_) {
    node->disk().set_on_names_synced([this, one = node.get()](std::string_view path) {
      // Whole segments came or went, which is when most can go wrong.
      if (path.ends_with("/log")) CheckImage(*one);
    });
  }
  oracle_.set_on_send([this](GroupId group, const raft::Message& message) {
    const size_t sender = message.from.value() - 1;
    members_[sender]->LookForRepair(*this, *nodes_[sender]);
    if (shape_.spares > 0) NoteConfiguration(*nodes_[sender], group);
    if (!WasReached(world_, kMarkProtocolRaised)) {
      marks::Sometimes(ShowsRaisedProtocol(ReplicaOf(*nodes_[sender], group), message),
                       kMarkProtocolRaised);
    }
    nemesis_->OnSent(group, message, group == kGroup);
  });
  oracle_.set_on_command([this](GroupId group, std::string_view command, std::string_view result) {
    if (group <= served_.back()) {
      WorkloadOf(group).OnApplied(command, result);
    } else {
      workloads_.front()->OnAppliedIn(group, command, result);
    }
  });
  nemesis_->stale_messages().set_deliver([this](GroupId group, raft::Message message) {
    replica::Replica* const replica = ReplicaOf(*nodes_[message.to.value() - 1], group);
    if (replica != nullptr) oracle_.Report(ReceiveStale(*replica, std::move(message)));
  });
  oracle_.ExpectCaughtUp(shape.unapplied_max);
  oracle_.set_on_snapshot([this](NodeId from, NodeId to) { nemesis_->OnSnapshot(from, to); });
  if (shape_.read_lease && shape_.clocks.leases_hold) oracle_.ExpectLeases();
}

Cluster::~Cluster() {
  // Processes refer to their members' options.
  if (operator_node_) operator_node_->Kill();
  for (Client& client : clients_) client.node->Kill();
  for (auto& node : nodes_) node->Kill();
  operator_node_.reset();
  clients_.clear();
  nodes_.clear();
}

void Cluster::Start() {
  for (auto& node : nodes_) {
    SimNode* one = node.get();
    node->set_on_exit([this, one] { nemesis_->BootLater(*one); });
    Boot(*node);
  }
  for (Client& client : clients_) BootClient(client);
  nemesis_->Start();
  if (shape_.upgrades) {
    upgrade_ = std::make_unique<RollingUpgrade>(world_, static_cast<UpgradedCluster&>(*this),
                                                nodes_.size());
    if (workloads_.front()->RaisesProtocol()) upgrade_->NeverTakeBack();
    operator_node_ =
        std::make_unique<SimNode>(world_, network_, SimNode::Options{NodeId(201), "operator", 1});
    operator_node_->Boot([this](Fiber& fiber, runtime::Environment& environment) {
      upgrade_->Run(fiber, environment);
    });
  }
  if (shape_.spares == 0) return;
  operator_ = std::make_unique<MemberOperator>(world_, static_cast<OperatedCluster&>(*this),
                                               shape_.nodes, shape_.spares);
  operator_node_ =
      std::make_unique<SimNode>(world_, network_, SimNode::Options{NodeId(201), "operator", 1});
  operator_node_->Boot([this](Fiber& fiber, runtime::Environment& environment) {
    operator_->Run(fiber, environment);
  });
}

std::optional<checkers::Violation> Cluster::CheckRecovery() {
  if (!HasDrills() ||
      !world_.draws().Chance("drill.recovery", 0,
                             workloads_.front()->ChecksRecovery() ? kMillion : kMillion / 4))
    return std::nullopt;
  // After a long outage at its start, a cluster converges before it has created its groups.
  if (workloads_.front()->PlacesGroups())
    RunUntilTrue(Seconds(10), [&] { return !Hosted().empty(); });
  if (!RunUntilTrue(Seconds(60), [&] { return Converged(); })) {
    return checkers::Violation{"liveness", "not converged after a drill: " + DescribeProgress(),
                               "cluster"};
  }
  const std::vector<size_t> core = Core();
  const size_t target = core.at(world_.draws().Range("drill.survivor", 0, 0, core.size() - 1, 0));
  SimNode& survivor = *nodes_[target];
  // A store in memory leaves nothing to recover from.
  if (survivor.disk().Find("shard-0/db/CURRENT") == nullptr) return std::nullopt;
  recovery_ = std::make_unique<RecoveryDrill>(survivor, *members_[target]->options);
  if (workloads_.front()->PlacesGroups()) {
    for (const size_t other : core) {
      if (other != target) recovery_->AddSurvivor(*nodes_[other]);
    }
  }
  absl::Status status = recovery_->Prepare(members_[target]->shared->directory);
  if (operator_node_) operator_node_->Kill();
  for (auto& member : members_) member->may_boot = false;
  for (auto& node : nodes_) node->PowerLoss();
  if (status.ok()) status = recovery_->Recover(*workloads_.front());
  if (status.ok() && world_.draws().Chance("drill.rivals", 0, kMillion / 2)) {
    rivals_ = std::make_unique<RivalDrill>(world_);
    status = rivals_->Run();
    if (!status.ok()) return checkers::Violation{"rival histories", status.ToString(), "cluster"};
  } else if (status.ok() && world_.draws().Chance("drill.conflict", 0, kMillion / 2)) {
    rivals_ = std::make_unique<RivalDrill>(world_);
    status = rivals_->RunConflict();
    if (!status.ok()) return checkers::Violation{"log conflict", status.ToString(), "cluster"};
  } else if (status.ok() && world_.draws().Chance("drill.malformed", 0, kMillion)) {
    // A draw, so that a tape can leave the drill out.
    rivals_ = std::make_unique<RivalDrill>(world_);
    status = rivals_->RunMalformedSnapshots();
    if (!status.ok()) return checkers::Violation{"malformed rows", status.ToString(), "cluster"};
  }
  if (status.ok()) return std::nullopt;
  return checkers::Violation{"recovery", status.ToString(),
                             absl::StrCat("node ", survivor.id().value())};
}

std::optional<checkers::Violation> Cluster::CheckRedeploy() {
  if (!shape_.guards_replays || !compares_digests_ || !HasDrills() || recovery_ != nullptr ||
      !RunUntilTrue(Seconds(60), [&] { return Converged(); })) {
    return std::nullopt;
  }
  std::vector<size_t> core = Core();
  std::swap(core.at(0),
            core.at(world_.draws().Range("drill.redeployed", 0, 0, core.size() - 1, 0)));
  SimNode& target = *nodes_[core.front()];
  const bool has_rocks = target.disk().Find("shard-0/db/CURRENT") != nullptr;
  // The drill restarts only whole clusters, and cannot open a workload's own kind of store.
  if (core.size() != nodes_.size() || (!has_rocks && !keeps_whole_logs_)) return std::nullopt;
  const raft::Index applied = ReplicaOf(target, kGroup)->status().applied;
  if (operator_node_) operator_node_->Kill();
  for (auto& member : members_) member->may_boot = false;
  // A store in memory keeps nothing of a flush.
  const bool is_flushed = has_rocks && world_.draws().Chance("drill.clean_stop", 0, kMillion / 3);
  if (is_flushed) {
    Replace(core.front());
    RunUntilTrue(Seconds(60), [&] { return target.state() == SimNode::State::kOff; });
  }
  for (auto& node : nodes_) node->Kill();
  RedeployDrill drill;
  for (const size_t one : core) {
    replica::NodeOptions options = *members_[one]->options;
    options.open_store = open_stores_(*nodes_[one]);
    drill.AddNode(*nodes_[one], std::move(options));
  }
  const absl::Status status = drill.Run(applied, is_flushed);
  if (status.ok()) return std::nullopt;
  return checkers::Violation{"redeploy", std::string(status.message()),
                             absl::StrCat("node ", target.id().value())};
}

std::optional<checkers::Violation> Cluster::CheckClone() { return mistakes_->CheckClone(); }

bool Cluster::IsWiped(size_t target) const { return members_[target]->is_wiped; }

// A node that has read no corrupt sector counts as intact whatever it says, even if it is down.
ReplicaCopy Cluster::CopyAt(size_t target, GroupId group) {
  using Health = ReplicaCopy::Health;
  const Atlas& atlas = nemesis_->atlas();
  if (atlas.Spoiled(target) || IsWiped(target)) return {};
  const bool is_hurt = members_[target]->disk.has_ever_read_corruption();
  // Between two of its failures, a node that corruption keeps ending looks healthy.
  const std::optional<VirtualTime>& failed = members_[target]->failed;
  if (is_hurt && failed && world_.now() - *failed < kStableRun) return {Health::kNoVote};
  const replica::Replica* const replica = ReplicaOf(*nodes_[target], group);
  if (replica == nullptr) return {is_hurt ? Health::kNoVote : Health::kIntact};
  const replica::ReplicaStatus status = replica->status();
  ReplicaCopy copy{Health::kIntact, {replica->raft().TermAt(status.last_index), status.last_index}};
  if (is_hurt && status.awaits_state) copy.health = Health::kNoState;
  if (is_hurt && status.abstains) copy.health = Health::kNoVote;
  return copy;
}

void Cluster::CheckImage(SimNode& node) {
  if (Exempts(IsWiped(node.id().value() - 1), {"exemption.wiped_disk"})) return;
  if (Exempts(nemesis_->has_swapped_disk(node.id()), {"exemption.swapped_disk"})) return;
  log_image_.ReadTogether([&] {
    for (const GroupId group : GroupsInUse()) oracle_.CheckImage(node.id(), group);
  });
}

void Cluster::Heal() {
  // A quorum of the machines need not be a quorum of the members.
  if (shape_.spares > 0) world_.rates().core_only = 0;
  nemesis_->Heal();
  if (has_attrition()) RetireSpoiledNodes();
  if (certificates_ != nullptr) certificates_->Heal();
  if (operator_) operator_->Heal();
  if (upgrade_) upgrade_->Heal();
}

void Cluster::StopClients() {
  clients_go_on_ = false;
  ReplaceRefusedPrograms();
}

void Cluster::ReplaceRefusedPrograms() {
  const bool have_agreed = std::any_of(nodes_.begin(), nodes_.end(), [this](const auto& node) {
    replica::Replica* const replica = ReplicaOf(*node, kGroup);
    return replica != nullptr && replica->agreed_version() > wire::kProtocolVersionMin;
  });
  if (!have_agreed) return;
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!members_[i]->is_older || !nodes_[i]->running()) continue;
    ++world_.marks()["upgrade.old_program_replaced"];
    world_.CountFault(FaultClass::kUpgrade);
    Replace(i);
  }
}

void Cluster::GoFresh() {
  KeepClockBudget();
  nemesis_->PlanAfresh();
}

void Cluster::KeepClockBudget() {
  if (shape_.read_lease && shape_.clocks.leases_hold) world_.rates().clock_freeze_every_ns = 0;
}

replica::NodeOptions Cluster::OptionsFor(SimNode& node) {
  replica::NodeOptions options;
  options.cluster = kCluster;
  options.group = kGroup;
  for (uint32_t i = 0; i < shape_.nodes; ++i) {
    options.members[NodeId(i + 1)] = PeerAddressesOf(NodeId(i + 1));
  }
  options.peer_advertise = PeerAddressesOf(node.id());
  options.client_listen.push_back(ClientAddressOf(node.id()));
  if (certificates_ != nullptr) {
    options.peer_tls = certificates_->For(HostOf(static_cast<uint32_t>(node.id().value() - 1)));
  }
  SetTimers(node, options);
  const FaultRates& rates = world_.rates();
  options.raft.saves_commit = shape_.saves_commit;
  options.raft.append_bytes_max = rates.append_bytes_max;
  options.raft.uncommitted_bytes_max = shape_.uncommitted_bytes_max;
  options.client_port.budget.response_bytes_max = shape_.response_bytes_max;
  options.raft.inflight_messages_max = rates.inflight_messages_max;
  options.raft.committed_bytes_max = rates.committed_bytes_max;
  options.raft.unapplied_max = shape_.unapplied_max;
  options.compaction_interval = Nanoseconds(static_cast<int64_t>(rates.compaction_ns));
  options.log.segment_bytes = shape_.log_segment_bytes;
  options.log.growing_bytes_max = shape_.log_growing_bytes_max;
  options.log.kept_bytes_max = shape_.log_kept_bytes_max;
  options.log.kept_for_max = shape_.log_kept_for_max;
  options.log.followers_bytes_max = shape_.log_followers_bytes_max;
  options.log_bytes_retained = shape_.log_bytes_retained;
  options.log_bytes_max = shape_.log_bytes_max;
  options.proposals = shape_.proposals;
  options.scrub = shape_.scrub;
  // With -1 nodes send no hashes, and only the oracle compares their digests. A workload may set an
  // interval, or 0 if it damages a replica on purpose.
  if (rates.server_checks == 0) options.divergence_check_interval = Duration(-1);
  options.snapshots = shape_.snapshots;
  options.replay.is_guarded = shape_.guards_replays;
  const uint64_t boot = KeyOf(node.id().value(), node.incarnation());
  bool& is_older = members_[node.id().value() - 1]->is_older;
  is_older = shape_.mixes_versions && !nemesis_->is_healed() &&
             base::KeyedDraw(world_.seed(), "shape.version", boot, 0) % 2 == 0;
  if (is_older) options.protocol_version_max = wire::kProtocolVersionMin;
  if (shape_.upgrades && (!upgrade_ || !upgrade_->IsNew(node.id().value() - 1))) {
    options.protocol_version_max = wire::kProtocolVersionMin;
  }
  options.open_store = nemesis_->store_ambush().Watch(node.id().value() - 1, open_stores_(node));
  options.store_name = "db";
  options.store_reader = ReadSimulatedRocks(node);
  // A node without the memory of its disk is another one, which only has the name.
  if (!members_[node.id().value() - 1]->is_wiped) {
    options.observer = &oracle_.ObserverOf(node.id());
    FlushWatch::Attach(options);
  }
  if (world_.recorder() != nullptr && options.observer != nullptr) {
    recording_[node.id()] =
        std::make_unique<RecordingObserver>(world_, node.id(), shape_.shown, *options.observer);
    options.observer = recording_[node.id()].get();
  }
  for (size_t i = 1; i < served_.size(); ++i) {
    options.more_client_listen[served_[i]] = {ClientAddressOf(node.id(), served_[i])};
  }
  options.fiber_stack_bytes = shape_.fiber_stack_bytes;
  mistakes_->ChangeFlags(node, options);
  ConfigureGroups(options);
  CHECK_LE(options.fiber_stack_bytes, shape_.fiber_stack_bytes)
      << "set RunOptions::fiber_stack_bytes to the stack size that the workload configures";
  compares_digests_ = options.divergence_check_interval != Duration(0);
  keeps_whole_logs_ = options.compaction_interval > Seconds(1000);
  return options;
}

void Cluster::ConfigureGroups(replica::NodeOptions& options) {
  const replica::NodeOptions blank = options;
  workloads_.front()->Configure(options);
  std::vector<replica::GroupOptions> groups;
  for (uint32_t i = 1; i < workloads_.size(); ++i) {
    const GroupId group = kGroup + i;
    if (std::erase(options.more_groups, group) == 0) continue;
    replica::NodeOptions own = blank;
    workloads_[i]->Configure(own);
    own.client_listen = options.more_client_listen[group];
    own.client_listen_plain.clear();
    groups.push_back(replica::GroupLikeFirst(own, group));
  }
  options.groups.insert(options.groups.begin(), groups.begin(), groups.end());
}

// Usually ticks of 20 ms: etcd's default timeouts at a fifth of its resolution.
void Cluster::SetTimers(const SimNode& node, replica::NodeOptions& options) {
  const FaultRates& rates = world_.rates();
  options.tick = Nanoseconds(static_cast<int64_t>(rates.tick_ns));
  // A vote takes two data syncs and a round trip; a healed cluster must be able to hold an
  // election.
  const auto floor = static_cast<uint64_t>(kShortestElection / options.tick) + 1;
  const uint64_t usual = std::max(rates.election_ticks, floor);
  const uint64_t shortest = rates.uneven_timers == 0 ? usual : std::max(usual / 4, floor);
  const uint64_t own =
      shortest +
      base::KeyedDraw(world_.seed(), "shape.timer", node.id().value(), 0) % (usual - shortest + 1);
  options.raft.election_ticks = static_cast<raft::Ticks>(own);
  // A leader with long timeouts is still heard by followers with short ones.
  const uint64_t heartbeat = std::clamp<uint64_t>(shortest / 3, 1, 5);
  options.raft.heartbeat_ticks = static_cast<raft::Ticks>(heartbeat);
  // (It looks once in an election timeout; those that serve a read count as well.)
  const uint64_t longest = rates.changed_flags_percent > 0 ? 2 * usual : usual;
  oracle_.ExpectStepDown(4 * longest / heartbeat + 4);
  options.raft.lost_leader_ticks = static_cast<raft::Ticks>(std::min<uint64_t>(10, own));
  if (shape_.has_priorities) {
    options.raft.priority = static_cast<uint32_t>(
        base::KeyedDraw(world_.seed(), "shape.priority", node.id().value(), 0) % 3);
  }
  if (shape_.read_lease) {
    options.raft.lease_ns = options.raft.election_ticks * options.tick.count();
    options.raft.lease_drift_ppm = shape_.lease_drift_ppm;
  }
  if (shape_.quiesces) options.raft.quiesce_ticks = 2 * options.raft.election_ticks;
  for (uint32_t i = 0; i < shape_.more_groups; ++i) {
    options.more_groups.push_back(kGroup + 1 + i);
  }
}

std::pair<Duration, Duration> Cluster::ElectionTimeouts() const {
  std::pair<Duration, Duration> timeouts(Duration::max(), Duration(0));
  for (const auto& member : members_) {
    if (member->options == nullptr) continue;
    const Duration own = member->options->tick * member->options->raft.election_ticks;
    timeouts = {std::min(timeouts.first, own), std::max(timeouts.second, own)};
  }
  return timeouts;
}

void Cluster::Boot(SimNode& node) {
  Member& member = *members_[node.id().value() - 1];
  if (!member.may_boot) return;
  member.options = std::make_unique<replica::NodeOptions>(OptionsFor(node));
  member.shared = std::make_unique<replica::NodeShared>(shape_.shards);
  member.stops = std::make_unique<std::vector<fiber::Event>>(shape_.shards);
  member.is_stopping = false;
  const bool is_newest = member.options->protocol_version_max >= wire::kProtocolVersion;
  member.has_run_newest |= is_newest;
  marks::Sometimes(!is_newest, {"upgrade.old_program_started"});
  member.booted = world_.now();
  member.disk.NoteStart();
  Member* borrowed = &member;
  SimNode* self = &node;
  node.Boot([this, borrowed, self](Fiber& fiber, runtime::Environment& environment) {
    absl::Status status = AwaitAdmission(fiber, environment);
    const bool is_outside = Exempts(!status.ok() && Member::MayFailToJoin(*this, self->id()),
                                    {"exemption.exit_before_joining"});
    // A server always checks. Here its reads would change the events of all recorded tapes.
    if (status.ok() && world_.rates().moved_directory_every_ns + world_.rates().server_checks > 0) {
      status = replica::CheckLogIsPresent(fiber, environment.disk,
                                          replica::ShardPath(environment.shard));
    }
    if (status.ok()) status = borrowed->RunShard(fiber, *this, environment);
    if (status.ok() && borrowed->is_stopping) return;
    ++process_failures_;
    borrowed->failed = world_.now();
    borrowed->disk.NoteFailure();
    if (replica::IsRefusedReplay(status)) {
      oracle_.Report(oracle_.differing_write().value_or(checkers::Violation{
          "redeploy", std::string(status.message()), absl::StrCat("node ", self->id().value())}));
    }
    if (shape_.upgrades || (!is_outside && !borrowed->MayExit(*this, self->id(), status))) {
      oracle_.Report(
          checkers::Violation{"process failure",
                              absl::StrCat("a node ended by itself, although nothing is broken: ",
                                           std::string(status.message())),
                              absl::StrCat("node ", self->id().value())});
    }
    environment.trace.Emit(runtime::TraceLevel::kError, "process.failed",
                           {{"status", status.ToString()}});
    // As abort() would: all shards of the process end with the one that failed.
    nemesis_->BootLater(*self, borrowed->PauseAfterFailure(world_.now()));
    self->Kill();
  });
  member.StartClientThreads(world_, node);
}

void Cluster::AddClients(GroupId group, uint32_t first, uint32_t count) {
  for (uint32_t index = first; index < first + count; ++index) {
    clients_.push_back(
        {index, group,
         std::make_unique<ClientTurns>(world_, index, [this] { return clients_go_on_; }),
         std::make_unique<SimNode>(
             world_, network_,
             SimNode::Options{NodeId(101 + index), absl::StrCat("c", index + 1), 1})});
  }
}

void Cluster::BootClient(Client& client) {
  ClientPlan plan;
  plan.index = client.index;
  plan.seed = base::KeyedDraw(world_.seed(), "client", client.index, 0);
  for (uint32_t i = 0; i < shape_.nodes + shape_.spares; ++i) {
    plan.endpoints.push_back(ClientAddressOf(NodeId(i + 1), client.group));
  }
  plan.think_time = Nanoseconds(int64_t{1'000'000'000} * shape_.clients /
                                std::max<int64_t>(1, shape_.operations_per_second));
  plan.universe_ns = [this] { return world_.now().ns; };
  plan.clocks = shape_.clocks;
  plan.nothing_fails = shape_.upgrades;
  plan.disks_fill = world_.rates().disk_full_every_ns > 0;
  const ClusterShape roomy;
  plan.has_room = world_.rates().overload == 0 && shape_.log_bytes_max == roomy.log_bytes_max &&
                  shape_.uncommitted_bytes_max == roomy.uncommitted_bytes_max &&
                  shape_.unapplied_max == roomy.unapplied_max &&
                  shape_.log_bytes_retained >= roomy.log_bytes_retained / 4;
  plan.go_on = [this] { return clients_go_on_; };
  plan.turns = client.turns.get();
  if (client.group == shape_.shown) plan.recorder = world_.recorder();
  ++clients_running_;
  client.node->Boot([this, plan, &workload = WorkloadOf(client.group)](
                        Fiber& fiber, runtime::Environment& environment) {
    workload.RunClient(fiber, environment, plan);
    --clients_running_;
  });
}

bool Cluster::IsLed() {
  return std::all_of(nodes_.begin(), nodes_.end(), [this](const auto& node) {
    if (members_[node->id().value() - 1]->is_stopping) return false;
    return std::all_of(served_.begin(), served_.end(), [&](GroupId group) {
      replica::Replica* replica = ReplicaOf(*node, group);
      return replica != nullptr && replica->status().leader != NodeId(0);
    });
  });
}

void Cluster::Replace(size_t target) {
  Member& member = *members_[target];
  member.is_stopping = true;
  for (fiber::Event& stop : *member.stops) stop.Set();
}

// Where the group is.
replica::Shard* Cluster::ShardOf(SimNode& node, GroupId group) {
  if (!node.running()) return nullptr;
  replica::ShardDirectory& directory = members_[node.id().value() - 1]->shared->directory;
  return directory.slot(directory.ShardOf(group)).shard;
}

replica::Replica* Cluster::ReplicaOf(SimNode& node, GroupId group) {
  replica::Shard* shard = ShardOf(node, group);
  return shard == nullptr ? nullptr : shard->group(group);
}

// A node that is not among the first asks to be let in, as long as it has no data.
absl::Status Cluster::AwaitAdmission(Fiber& fiber, runtime::Environment& environment) {
  if (environment.node.value() <= shape_.nodes) return absl::OkStatus();
  const std::string directory = replica::ShardPath(environment.shard);
  const auto claimed = replica::IsClaimed(fiber, environment.disk, directory);
  if (!claimed.ok() || *claimed) return claimed.status();
  std::vector<runtime::Address> addresses;
  for (uint32_t i = 0; i < shape_.nodes + shape_.spares; ++i) {
    if (NodeId(i + 1) != environment.node) {
      addresses.push_back(PeerAddressesOf(NodeId(i + 1)).front());
    }
  }
  const auto is_good = [&](const replica::JoinInfo& info) {
    return info.list.Find(environment.node) != nullptr
               ? absl::OkStatus()
               : absl::FailedPreconditionError("it was not added");
  };
  const auto info =
      replica::AskToJoin(fiber, environment.network, addresses, is_good, fiber.now() + Seconds(5));
  return info.status();
}

std::shared_ptr<const replica::MemberList> Cluster::Members() {
  std::shared_ptr<const replica::MemberList> newest;
  for (auto& node : nodes_) {
    if (members_[node->id().value() - 1]->is_wiped) continue;
    replica::Replica* replica = ReplicaOf(*node, kGroup);
    if (replica == nullptr) continue;
    const auto& list = replica->members();
    if (newest == nullptr || list->version > newest->version) newest = list;
  }
  return newest;
}

void Cluster::StartSpare(NodeId spare) {
  SimNode& node = *nodes_.at(spare.value() - 1);
  members_[spare.value() - 1]->may_boot = true;
  nemesis_->BootLater(node);
}

// docs/decisions/0010: who counts the node must know its directory, or a wiped one could pass.
bool Cluster::MayWipe(NodeId id) {
  // A change that is under way was granted while this node was alive: with the node wiped, what it
  // leads to may have no quorum.
  if (!MembersSettled()) return false;
  const auto newest = Members();
  const replica::Member* member = newest == nullptr ? nullptr : newest->Find(id);
  if (member == nullptr || !member->has_started()) return false;
  if (members_[id.value() - 1]->is_wiped) return false;
  for (const replica::Member& other : newest->members) {
    if (other.id == id) continue;
    const size_t target = other.id.value() - 1;
    replica::Replica* replica = ReplicaOf(*nodes_[target], kGroup);
    if (replica == nullptr) return false;
    if (replica->status().applied != replica->status().last_index) return false;
    const replica::Member* known = replica->members()->Find(id);
    if (known == nullptr || known->directories != member->directories) return false;
    replica::ShardDirectory& shards = members_[target]->shared->directory;
    const ShardId home = shards.ShardOf(kGroup);
    if (!shards.slot(home).shard->Remembers(id, member->directory(home))) return false;
  }
  return true;
}

void Cluster::Wipe(NodeId id) {
  Member::ExpectRefusal(*this, id);
  SimNode& node = *nodes_[id.value() - 1];
  Member& member = *members_[id.value() - 1];
  node.PowerLoss();
  member.is_wiped = true;
  node.disk().Wipe();
  nemesis_->BootLater(node);
}

void Cluster::CopyDisk(NodeId id) {
  SimNode& node = *nodes_[id.value() - 1];
  Member& member = *members_[id.value() - 1];
  replica::Shard* shard = ShardOf(node, kGroup);
  if (shard == nullptr) return;
  member.copied_start = shard->own_start().number;
  node.PowerLoss();
  member.copy = std::make_unique<SimDiskCore>(world_, id);
  member.copy->CopyContents(node.disk());
  nemesis_->BootLater(node);
}

bool Cluster::MaySetBack(NodeId id) {
  const Member& member = *members_[id.value() - 1];
  if (member.copy == nullptr || !MayWipe(id)) return false;
  const auto newest = Members();
  return std::all_of(
      newest->members.begin(), newest->members.end(), [&](const replica::Member& other) {
        if (other.id == id) return true;
        replica::Shard* shard = ShardOf(*nodes_[other.id.value() - 1], kGroup);
        return shard != nullptr && shard->RememberedStart(id).number > member.copied_start;
      });
}

void Cluster::SetBack(NodeId id) {
  Member::ExpectRefusal(*this, id);
  SimNode& node = *nodes_[id.value() - 1];
  Member& member = *members_[id.value() - 1];
  node.PowerLoss();
  member.is_wiped = true;
  node.disk().CopyContents(*member.copy);
  nemesis_->BootLater(node);
}

runtime::Address Cluster::ClientAddressOf(NodeId node, GroupId group) const {
  return absl::StrCat(HostOf(static_cast<uint32_t>(node.value() - 1)), ":",
                      kClientPort + kGroupPorts * (group.value() - kGroup.value()));
}

std::vector<runtime::Address> Cluster::PeerAddressesOf(NodeId node) const {
  std::vector<runtime::Address> addresses;
  for (uint32_t shard = 0; shard < shape_.shards; ++shard) {
    addresses.push_back(
        absl::StrCat(HostOf(static_cast<uint32_t>(node.value() - 1)), ":", kPeerPort + shard));
  }
  return addresses;
}

bool Cluster::MembersSettled() {
  if (shape_.spares == 0) return true;
  const auto newest = Members();
  if (newest == nullptr) return false;
  for (const replica::Member& member : newest->members) {
    if (members_[member.id.value() - 1]->is_wiped) return false;
    for (const GroupId group : GroupsInUse()) {
      if (HoldersOf(group, {member.id.value() - 1}).empty()) continue;
      replica::Replica* replica = ReplicaOf(*nodes_[member.id.value() - 1], group);
      if (replica == nullptr) return false;
      const raft::Configuration current = replica->status().configuration;
      const std::vector<NodeId>& placed = replica->placement().voters;
      if (placed.empty() ? !replica::IsFinal(*newest, current) : raft::Members(current) != placed)
        return false;
    }
  }
  return true;
}

}  // namespace lockstep::sim
