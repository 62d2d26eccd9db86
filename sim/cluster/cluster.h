// Cluster: nodes of a replicated service, their clients, and who watches them, in one universe.
#ifndef LOCKSTEP_SIM_CLUSTER_CLUSTER_H_
#define LOCKSTEP_SIM_CLUSTER_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "checkers/violation.h"
#include "framework/base/limits.h"
#include "framework/node/node.h"
#include "sim/cluster/durable_image.h"
#include "sim/cluster/intact_copies.h"
#include "sim/cluster/member_operator.h"
#include "sim/cluster/nemesis.h"
#include "sim/cluster/oracle.h"
#include "sim/cluster/peer_certificates.h"
#include "sim/cluster/recording_observer.h"
#include "sim/cluster/rolling_upgrade.h"
#include "sim/cluster/workload.h"
#include "sim/sim_network.h"
#include "sim/sim_node.h"
#include "sim/world.h"

namespace lockstep::sim {

class RivalDrill;

class OperatorMistakes;
class RecoveryDrill;

struct ClusterShape final {
  uint32_t nodes = 3;
  uint32_t spares = 0;  // machines that may be added; with them, members change
  uint32_t shards = 1;  // per node
  uint32_t clients = 4;
  // All clients together, per second of virtual time.
  uint32_t operations_per_second = 50;
  uint64_t log_segment_bytes = 256 * 1024;
  uint64_t log_growing_bytes_max = replica::LogOptions{}.growing_bytes_max;
  uint64_t log_bytes_retained = 128 * 1024;
  uint64_t log_bytes_max = replica::kShardLogBytesMax;
  // Of segments on the disk (replica::LogOptions).
  uint64_t log_kept_bytes_max = replica::LogOptions{}.kept_bytes_max;
  Duration log_kept_for_max = replica::LogOptions{}.kept_for_max;
  uint64_t log_followers_bytes_max = 0;
  uint64_t unapplied_max = raft::Options{}.unapplied_max;
  bool saves_commit = true;
  uint32_t more_groups = 0;  // besides the first one
  uint32_t busy_groups = 0;  // of those, so many have clients, too; the others are idle
  GroupId shown{1};          // to whoever records
  bool quiesces = false;     // idle groups fall silent
  bool has_priorities = false;
  bool read_lease = false;
  uint32_t lease_drift_ppm = 0;  // as the product is told
  ClockBudget clocks;            // of the reads by lease, if there are
  bool peer_tls = false;         // peers encrypt, and prove who they are
  replica::ScrubOptions scrub{.bytes_per_second = 0};
  replica::SnapshotOptions snapshots{};
  bool mixes_versions = false;  // each boot draws which of two versions it is
  bool upgrades = false;        // nodes are replaced one by one, and no request may fail
  // What may be uncommitted at a leader, and what its clients may make a node hold.
  uint64_t uncommitted_bytes_max = raft::Options{}.uncommitted_bytes_max;
  uint64_t response_bytes_max = limits::kResponseBytesHeldMax;
  replica::ProposalLimits proposals{};
  // Promises of a replica between two full readings of its durable image.
  uint64_t image_period = 64;
  size_t fiber_stack_bytes = fiber::Scheduler::Options().stack_bytes;
  bool guards_replays = false;  // replica::ReplayOptions::is_guarded
};

// How a node opens its stores; called at every boot.
using StoreOpenerFactory = std::function<replica::StoreOpener(SimNode&)>;

// Invariants: a node that is off is booted again after a while, whatever ended it.
// Everything is destroyed before the World. Nothing here suspends.
class Cluster final : private OperatedCluster, private UpgradedCluster {
 public:
  // `workloads`: of the first group and of the busy ones, optionally followed by those of the idle
  // ones. A group without one is configured like the first.
  Cluster(World& world, const ClusterShape& shape, std::vector<Workload*> workloads,
          const StoreOpenerFactory& open_stores);
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;
  ~Cluster() override;

  // Boots nodes and clients and lets the nemesis loose.
  void Start();
  // Ends all disasters: from here on the cluster must recover by itself.
  void Heal();
  // The tape is no longer followed: the disasters that it planned are off, others are drawn.
  void GoFresh();
  // Clients finish what they are doing and return.
  void StopClients();
  bool clients_done() const { return clients_running_ == 0; }

  // Whether anybody has to be whole in the end, unless WorstShortage() excuses it.
  bool must_converge() const { return shape_.spares > 0 || !nemesis_->core().empty(); }
  // Whether members change and a node was corrupted or lost.
  bool has_attrition() const { return shape_.spares > 0 && nemesis_->atlas().HasDamage(); }
  // With attrition, what some group lacks to recover by itself. Otherwise kNone. REQUIRES: healed.
  Shortage WorstShortage();
  // Those who have to be whole run, and their replicas have applied the same index.
  bool Converged();
  // See RunControl::AbstractState.
  uint64_t AbstractState();
  // What keeps the cluster from having converged, in words.
  std::string DescribeProgress();
  // Compares the contents of those replicas' stores, and asks each state machine for its
  // invariants. Sets `met_damage` instead of judging if a store could not be read because its disk
  // was damaged: its node knows by then and mends itself, so compare again after that.
  // REQUIRES: Converged(). Runs the world a little.
  std::optional<checkers::Violation> CompareStates(bool& met_damage);

  // What rots in a log is found and mended while it is used, if scrubbers run and disks rot.
  // REQUIRES and runs as CompareStates.
  std::optional<checkers::Violation> CheckScrubbed();

  // Each of those nodes answers a linearizable read.
  // REQUIRES and runs as CompareStates.
  std::optional<checkers::Violation> CheckReads();

  // Their logs do not keep on the disk what nobody needs.
  // REQUIRES and runs as CompareStates.
  std::optional<checkers::Violation> CheckLogs();

  // See OperatorMistakes::CheckClone.
  std::optional<checkers::Violation> CheckClone();

  // In universes with drills: a hand-over elects the heir in the next term, or another node soon
  // leads in place of a leader that is killed or cut off. Call it last: it leaves the cluster
  // recovering. REQUIRES and runs as CompareStates.
  std::optional<checkers::Violation> CheckLeadership();

  // In some runs with drills: the cluster is recovered from one node (recovery_drill.h). Call it
  // after CheckLeadership: it turns off all nodes. Runs the world.
  std::optional<checkers::Violation> CheckRecovery();

  // With ClusterShape::guards_replays: a node gets a changed program (redeploy_drill.h). Call it
  // last: it turns off all nodes, and oracle() does not follow it. Runs the world.
  std::optional<checkers::Violation> CheckRedeploy();

  // What nodes hold is within their bounds.
  void CheckBounds();
  // With outage checks: after healing, no group with a healthy majority goes without service for
  // long. Call it often.
  void CheckOutages();
  // With outage checks: nodes hold no request once their clients have gone.
  // REQUIRES and runs as CompareStates.
  std::optional<checkers::Violation> CheckReleased();

  UpgradedCluster& for_upgrade() { return *this; }
  Oracle& oracle() { return oracle_; }
  // For machines of others, which talk to the nodes.
  SimNetwork& network() { return network_; }
  const std::vector<std::unique_ptr<SimNode>>& nodes() const { return nodes_; }
  uint64_t process_failures() const { return process_failures_; }

 private:
  static constexpr ClusterId kCluster{0x10C4};
  static constexpr GroupId kGroup{1};  // the first one
  struct Member;
  struct Client;
  enum class Drill { kHandOver, kKill, kCutOff, kCutLink };
  struct Leadership final {
    size_t target = 0;
    raft::Term term;
  };

  // One attempt of a drill each. They return what went wrong, or nothing.
  std::string HandOver(const Leadership& before, uint64_t attempt);
  std::string FailOver(const Leadership& before, Drill drill);
  std::string OutlastCutLink(const Leadership& before, uint64_t attempt);
  bool HasHealthyMajority(GroupId group, const std::vector<size_t>& core);
  // Whether a quorum follows a leader that has committed all its entries, or more than `commit`.
  bool IsServed(GroupId group, raft::Index& commit);
  // Whether the run has drills, and no disk that may be corrupt.
  bool HasDrills();
  // Of the first group.
  std::optional<Leadership> NewestLeadership();
  std::optional<Leadership> AwaitLeadership(const Leadership& before, Duration limit);
  bool RunUntilTrue(Duration limit, absl::FunctionRef<bool()> done);
  // The shortest and the longest that nodes are configured with.
  std::pair<Duration, Duration> ElectionTimeouts() const;

  replica::NodeOptions OptionsFor(SimNode& node);
  // Has each workload configure its own group.
  void ConfigureGroups(replica::NodeOptions& options);
  void SetTimers(const SimNode& node, replica::NodeOptions& options);
  // Peers refuse a program that is older than what they have agreed on, and say so: whoever runs
  // it starts the newer one.
  void ReplaceRefusedPrograms();
  void Boot(SimNode& node);
  absl::Status AwaitAdmission(Fiber& fiber, runtime::Environment& environment);
  // What was promised is on the node's disk.
  void CheckImage(SimNode& node);
  void AddClients(GroupId group, uint32_t first, uint32_t count);
  void BootClient(Client& client);
  Workload& WorkloadOf(GroupId group) { return *workloads_[group.value() - kGroup.value()]; }
  replica::Shard* ShardOf(SimNode& node, GroupId group);
  std::optional<checkers::Violation> CompareStatesOf(GroupId group, bool& met_damage);
  // The groups that any node has opened at run time so far.
  const std::set<GroupId>& Hosted();
  // Those with clients, and the hosted ones.
  std::vector<GroupId> GroupsInUse();
  // Those of `core` that the group's newest placement includes.
  std::vector<size_t> HoldersOf(GroupId group, std::vector<size_t> core);
  std::optional<checkers::Violation> CheckScrubbed(SimNode& node, GroupId group);
  absl::Status ExamineLogOf(SimNode& node, GroupId group);
  bool HasSmallLogs(SimNode& node, bool is_aged) const;
  bool AnswersRead(SimNode& node, GroupId group);
  replica::Replica* ReplicaOf(SimNode& node, GroupId group);
  bool HasConverged(GroupId group, const std::vector<size_t>& core);
  // A group without clients has a leader, too.
  bool IsFollowed(GroupId group, const std::vector<size_t>& core);
  // Disasters that the clock budget excludes do not happen.
  void KeepClockBudget();
  // The nodes that have to be whole in the end; nobody while that cannot be said.
  std::vector<size_t> Core();
  // Who was removed is in no configuration any more, who was wiped was removed.
  bool MembersSettled();
  bool IsWiped(size_t target) const;
  void NoteConfiguration(SimNode& node, GroupId group);
  // Turns off the nodes that cannot repair themselves, and has the operator remove them.
  void RetireSpoiledNodes();
  ReplicaCopy CopyAt(size_t target, GroupId group);
  Shortage ShortageIn(GroupId group);

  // OperatedCluster
  std::shared_ptr<const replica::MemberList> Members() override;
  void StartSpare(NodeId spare) override;
  bool MayWipe(NodeId node) override;
  std::function<void()> PrepareStopCheck(NodeId node) override;
  void Wipe(NodeId node) override;
  void CopyDisk(NodeId node) override;
  bool MaySetBack(NodeId node) override;
  void SetBack(NodeId node) override;
  runtime::Address ClientAddressOf(NodeId node) const override {
    return ClientAddressOf(node, kGroup);
  }
  runtime::Address ClientAddressOf(NodeId node, GroupId group) const;
  std::vector<runtime::Address> PeerAddressesOf(NodeId node) const override;
  edge::Metadata LogIn(Fiber& fiber, edge::GrpcChannel& channel) override {
    return workloads_.front()->LogInOperator(fiber, channel);
  }

  // UpgradedCluster
  bool IsLed() override;
  void Replace(size_t target) override;

  World& world_;
  ClusterShape shape_;
  std::vector<Workload*> workloads_;
  std::vector<GroupId> served_;  // they have clients, and a workload each
  std::vector<GroupId> idle_;
  std::set<GroupId> hosted_;
  StoreOpenerFactory open_stores_;
  LogImage log_image_;
  std::unique_ptr<PeerCertificates> certificates_;  // null: peers talk in the clear
  Oracle oracle_;
  std::map<NodeId, std::unique_ptr<RecordingObserver>> recording_;  // if somebody records
  SimNetwork network_;
  std::vector<std::unique_ptr<Member>> members_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
  std::vector<Client> clients_;
  std::unique_ptr<Nemesis> nemesis_;
  std::unique_ptr<OperatorMistakes> mistakes_;
  // If members change: the highest applied index of each group, and the configuration there.
  std::map<GroupId, std::pair<raft::Index, raft::Configuration>> newest_configurations_;
  std::unique_ptr<MemberOperator> operator_;  // if members change
  std::unique_ptr<SimNode> operator_node_;
  std::unique_ptr<RollingUpgrade> upgrade_;  // if there is one
  std::unique_ptr<RecoveryDrill> recovery_;  // kept because pending events refer to its node
  std::unique_ptr<RivalDrill> rivals_;       // likewise
  bool keeps_whole_logs_ = false;            // for stores that forget with their process
  bool compares_digests_ = true;
  // By group: when it was last served or excused, and its commit index then.
  std::map<GroupId, std::pair<VirtualTime, raft::Index>> last_served_;
  bool clients_go_on_ = true;
  uint32_t clients_running_ = 0;
  uint64_t process_failures_ = 0;  // nodes that stopped themselves
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_CLUSTER_H_
