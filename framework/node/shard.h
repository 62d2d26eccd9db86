// Shard: everything that one thread of a node hosts: groups, one log, one store, peer connections.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SHARD_H_
#define LOCKSTEP_FRAMEWORK_NODE_SHARD_H_

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/log/log.h"
#include "framework/machine/ordered_store.h"
#include "framework/machine/state_machine.h"
#include "framework/node/directory/group_records.h"
#include "framework/node/directory/twin_file.h"
#include "framework/node/monitoring/shard_counts.h"
#include "framework/node/peers/node_calls.h"
#include "framework/node/peers/peer_admission.h"
#include "framework/node/peers/peer_transport.h"
#include "framework/node/peers/pulse.h"
#include "framework/node/snapshots/snapshot_exchange.h"
#include "framework/node/snapshots/snapshot_transfer.h"
#include "framework/node/storage/scrubber.h"
#include "framework/replica/observer.h"
#include "framework/replica/replica.h"
#include "framework/replica/snapshot_store.h"
#include "framework/runtime/environment.h"

namespace lockstep::replica {

class CrashedQueries;
struct ClockReport;

// The defaults of ShardOptions::tick and compaction_interval.
inline constexpr Duration kShardTick = Milliseconds(10);
inline constexpr Duration kLogCompactionInterval = Milliseconds(500);

struct ShardOptions final {
  ClusterId cluster;
  runtime::Address listen;      // for peers
  runtime::Address advertised;  // what they dial to get there
  std::shared_ptr<const MemberList> members;
  std::vector<GroupId> groups;  // that will be added, if a damaged log is to be mended
  std::string directory;        // of this shard, in the node's data directory
  uint64_t directory_id = 0;    // Identity::directory
  // A group of this shard has applied a newer list. Null: nobody cares.
  std::function<void(std::shared_ptr<const MemberList>)> on_members;
  Duration tick = kShardTick;  // of Raft's timers
  // How often the log is looked at, for what nobody needs any more.
  Duration compaction_interval = kLogCompactionInterval;
  LogOptions log;  // cluster and directory are filled in
  // Of the entries of all groups together; beyond it each gives up what it can.
  uint64_t log_bytes_max = kShardLogBytesMax;
  ScrubOptions scrub;
  SnapshotOptions snapshots;
  uint32_t protocol_version_max = wire::kProtocolVersion;  // see ReplicaOptions
  // How often a round trip to each peer is measured; 0: never.
  Duration echo_interval{0};
  // Between two heartbeats of its groups' leaders; a later one is counted as late.
  raft::Ticks heartbeat_ticks = raft::Options().heartbeat_ticks;
  Duration delivery_timeout = PeerTransportOptions().delivery_timeout;
  Duration divergence_check_interval{0};  // see NodeOptions
  bool records_outcomes = false;          // see outcome_journal.h
  uint64_t build = 0;                     // a hash of the build id and the stack size
  // The member list or the configuration of that group may have changed. May be null.
  std::function<void(const Replica&)> on_membership{};
};

// Invariants: a group is added once; every replica's log writes go to this shard's one log.
// Use: Open, AddGroup for each group, then Run. Hosted groups may be added later. Owned by the
// node's main.
class Shard final : private PeerHandler, public PeerLink {
 public:
  // Recovers the log, and mends it if it can be. Suspends. Errors as Log::Open and RepairLog, and
  // ALREADY_EXISTS if the port is taken.
  static absl::StatusOr<std::unique_ptr<Shard>> Open(Fiber& fiber,
                                                     runtime::Environment& environment,
                                                     machine::OrderedStore& store,
                                                     ShardOptions options,
                                                     ReplicaObserver* observer = nullptr);
  Shard(const Shard&) = delete;
  Shard& operator=(const Shard&) = delete;
  ~Shard() override;

  // Recovers or creates the group's replica. Suspends. The pointer is good as long as the shard.
  absl::StatusOr<Replica*> AddGroup(Fiber& fiber, const ReplicaOptions& options,
                                    std::unique_ptr<machine::StateMachine> machine);

  // A newer list was applied on another shard: peers and groups of this one follow.
  void SetMembers(std::shared_ptr<const MemberList> list);
  // These removed members are dialed and admitted, even if no group of this shard has them.
  void SetDeparting(const std::set<NodeId>& nodes);
  std::shared_ptr<const MemberList> members() const { return admission_.members().list(); }
  // Whether another member votes, as far as this shard has recorded it. Needs neither log nor
  // store.
  bool HasOtherVoter() const {
    return members() == nullptr ||
           admission_.records().HasOtherVoter(environment_.node, members()->initial);
  }
  // Whether the peer's directory is known here, durably, whatever is applied after a restart.
  bool Remembers(NodeId peer, uint64_t directory) const {
    return admission_.records().Find(peer) == directory;
  }
  // The newest start of the peer that is known here, durably; and this shard's own.
  wire::Start RememberedStart(NodeId peer) const { return admission_.starts().KeptOf(peer); }
  wire::Start own_start() const { return admission_.starts().own().back(); }
  PeerAdmission& admission() { return admission_; }
  // See PeerAdmission.
  std::set<runtime::Address> TakeStrangers() { return admission_.TakeStrangers(); }

  // Works until something fails that the node must not survive, and says what. FAILED_PRECONDITION:
  // this node is no member any more, or must not be one with this data.
  absl::Status Run(Fiber& fiber);

  // For a graceful stop.
  void HandOver(Fiber& fiber, MonoTime deadline);
  // Ends the shard's fibers, and records that it has not crashed. REQUIRES: Run has ended.
  void Stop();
  // After Stop: flushes the store, so that the next program replays nothing. A failure or the
  // deadline only costs that replay.
  void SaveState(Fiber& fiber, MonoTime deadline);

  // Null if it is not here.
  Replica* group(GroupId id);
  // Without dormant replicas.
  std::vector<GroupId> group_ids() const;
  NodeCalls& calls() { return calls_; }
  // For the handlers that run before a request reaches a group.
  CrashedQueries& crashed_handlers() { return *crashed_handlers_; }
  // Of the groups that are opened at run time. The caller records each before it adds it.
  GroupRecords& hosted() { return hosted_; }
  size_t awake_groups() const { return pulse_.awake_count(); }
  const Log& log() const { return *log_; }
  // Run ended because of the log: what the disk holds is not known any more.
  bool log_failed() const { return log_failed_; }
  runtime::Environment& environment() { return environment_; }
  ScrubStats scrubbed() const { return scrubber_->stats(); }
  ShardCounts counts() const;

 private:
  Shard(runtime::Environment& environment, machine::OrderedStore& store, ShardOptions options,
        ReplicaObserver* observer);

  // PeerLink
  void Send(GroupId group, raft::Message message) override;
  void SendForward(NodeId to, wire::Forward forward) override;
  void SendForwardRefused(NodeId to, wire::ForwardRefused refused) override;
  void SendFrame(NodeId to, wire::Frame frame) override { transport_.Send(to, std::move(frame)); }
  void StartSnapshot(GroupId group, NodeId to) override;
  void OnMembersChanged(GroupId group) override;
  void OnConfigurationChanged(GroupId group) override;
  uint32_t VersionOf(NodeId peer) const override { return transport_.VersionOf(peer); }
  std::optional<WallTime> ClockOf(NodeId peer, MonoTime now) const override;
  void OnAwake(GroupId group) override { pulse_.Awake(group); }
  void OnLogGrown() override { log_grown_.Set(); }
  // PeerHandler
  wire::HelloAnswer Admit(Fiber& fiber, const wire::Hello& hello) override;
  bool StillAdmits(const wire::Hello& hello) override { return admission_.StillAdmits(hello); }
  wire::Hello MakeHello(NodeId to, wire::Purpose purpose) override {
    return admission_.MakeHello(to, purpose);
  }
  uint64_t DurableBatch() override { return log_->last_batch(); }
  uint64_t OwnHistory() override { return admission_.members().history(); }
  void OnRefused(NodeId peer, const wire::HelloAnswer& answer) override;
  void OnConnected(NodeId peer) override { pulse_.Tell(peer); }
  void OnHeard(NodeId peer) override { pulse_.Heard(peer); }
  void OnProgress(NodeId peer, const wire::Progress& progress) override;
  NodeId NodeOf(GroupId group, ReplicaId replica) override;
  void OnMessage(GroupId group, raft::Message message) override;
  void OnForward(NodeId from, wire::Forward forward) override;
  void OnForwardRefused(const wire::ForwardRefused& refused) override;
  void OnQuestion(NodeId from, const wire::Question& question) override;
  void OnAnswer(const wire::Answer& answer) override;
  void OnStateReport(NodeId from, const wire::StateReport& report) override;
  void OnVersionPoll(NodeId from, const wire::VersionPoll& poll) override;
  void OnNodeCall(NodeId from, wire::NodeCall&& call) override {
    calls_.Receive(from, std::move(call));
  }
  void OnUnreachable(NodeId peer) override;
  void OnConnectionLost(NodeId peer) override;
  void TakeSnapshot(Fiber& fiber, const wire::Hello& from, runtime::Stream& stream,
                    wire::FrameDecoder& decoder) override;

  absl::Status OpenLog(Fiber& fiber);
  void LoadCrashedHandlers(Fiber& fiber);
  void RunReplica(Replica& replica);
  void MaintainJournal(Fiber& fiber);
  void TickGroups(Fiber& fiber);
  void CompareStates(Fiber& fiber);
  // Any of its groups.
  bool Leads() const;
  // Returns only with a failure.
  absl::Status CompactLogs(Fiber& fiber);
  absl::Status TrimLog(Fiber& fiber, LogPressure of_entries);
  // Until something in the store turns out to be unreadable for good, and says what.
  absl::Status AwaitUnreadable(Fiber& fiber);
  // Tells all peers how far this shard's log is, and keeps what they tell. What the members have
  // agreed on changes the format of the shard's directory.
  void KeepRecords(Fiber& fiber);
  // Of any of its groups.
  uint32_t AgreedVersion() const;
  void SetMembers(std::shared_ptr<const MemberList> list, NodeMembers::Source source);
  // The peers that are dialed follow what is known.
  void FollowMembers();
  void FollowLeaders();
  LogPressure PressureOfLogs() const;
  bool AreLogsDue() const;
  LogPressure PressureOfSegments(MonoTime now) const;
  void DialPeers();
  // The first failure is the shard's.
  void Fail(absl::Status failure);

  runtime::Environment& environment_;
  machine::OrderedStore& store_;
  ShardOptions options_;
  ReplicaObserver* observer_;
  SnapshotStore snapshots_;
  TwinFile identity_;
  GroupRecords hosted_;
  PeerAdmission admission_;
  std::unique_ptr<runtime::Listener> listener_;
  PeerTransport transport_;
  NodeCalls calls_{environment_, transport_};
  std::unique_ptr<Log> log_;
  std::unique_ptr<OutcomeJournal> journal_;
  std::unique_ptr<CrashedQueries> crashed_handlers_;
  std::unique_ptr<Scrubber> scrubber_;
  std::unique_ptr<SnapshotExchange> exchange_;
  bool log_failed_ = false;
  uint64_t late_heartbeats_ = 0;
  std::map<NodeId, std::unique_ptr<ClockReport>> peer_clocks_;  // a peer that is down still counts
  std::map<GroupId, RecoveredGroup> recovered_;
  std::set<NodeId> departing_;
  Pulse::Groups groups_;
  // A cache of groups_, in which each message is looked up three times. No group is ever removed.
  std::array<std::pair<GroupId, Replica*>, 64> recent_groups_{};
  Pulse pulse_;
  absl::Status failure_;
  fiber::Event failed_;
  fiber::Event log_grown_;
  std::unique_ptr<fiber::Scope> work_;  // last: its fibers use all of the above
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SHARD_H_
