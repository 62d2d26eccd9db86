// Replica: one node's member of one Raft group: core, log, state machine, clients.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_REPLICA_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_REPLICA_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/fiber/sync.h"
#include "framework/log/log.h"
#include "framework/machine/ordered_store.h"
#include "framework/machine/state_machine.h"
#include "framework/members/member_change.h"
#include "framework/raft/raft.h"
#include "framework/replica/appended_requests.h"
#include "framework/replica/applier.h"
#include "framework/replica/effect_runner.h"
#include "framework/replica/late_registration.h"
#include "framework/replica/leader_calls.h"
#include "framework/replica/leader_office.h"
#include "framework/replica/log_backlog.h"
#include "framework/replica/proposals.h"
#include "framework/replica/reads.h"
#include "framework/replica/reconfiguration.h"
#include "framework/replica/replica_ids.h"
#include "framework/replica/snapshot_store.h"
#include "framework/replica/stamping.h"
#include "framework/runtime/environment.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

class DivergenceAlarm;
class Dormancy;
class EntryHold;
class Founding;
class MajorityClock;
class Mirror;
class OutcomeJournal;
class VersionAgreement;
class WriteWindow;
struct FoundingOptions;

enum class Consistency {
  kLinearizable,  // reflects every write that was acknowledged before the call
  kSerializable,  // reflects some prefix of the writes: this replica's
};

// The replica's way to its peers. Never suspends; may drop.
class PeerLink : public MessageSink {
 public:
  virtual void SendForward(NodeId to, wire::Forward forward) = 0;
  virtual void SendForwardRefused(NodeId to, wire::ForwardRefused refused) = 0;
  // Streams a snapshot of the group to the follower, then calls Replica::SnapshotSent.
  virtual void StartSnapshot(GroupId group, NodeId to) = 0;
  // Replica::members() is another list; Raft's configuration is another one.
  virtual void OnMembersChanged(GroupId group) = 0;
  virtual void OnConfigurationChanged(GroupId group) = 0;
  // The newest version that a peer speaks; 0 while it is not connected.
  virtual uint32_t VersionOf(NodeId peer) const = 0;
  // It was idle, and wants to be ticked again.
  virtual void OnAwake(GroupId group) = 0;
  // Its log has grown by more than should wait for the next round of CompactLog.
  virtual void OnLogGrown() = 0;
  // A wire::Question, Answer, StateReport or VersionPoll.
  virtual void SendFrame(NodeId /*to*/, wire::Frame /*frame*/) {}
  // The peer's wall clock at `now`, extrapolated from its last report. Nothing: it has sent none.
  virtual std::optional<WallTime> ClockOf(NodeId /*peer*/, MonoTime /*now*/) const { return {}; }
};

// Keeps a changed program from rewriting what was acknowledged. See docs/operations/replay.md.
struct ReplayOptions final {
  // Records what entries did, checks replays against that, and flushes the state at a clean stop.
  bool is_guarded = true;
  // Differs between builds of the program; Serve and Node set it. 0: unknown.
  uint64_t build = 0;
  // Tokens from the messages of refused replays. Each lets that replay go ahead.
  std::vector<std::string> accepted{};
  // The main group compares outcomes between builds even if it is no typed service. Service sets
  // it.
  bool compares_builds = false;
};

// How much the logs of all groups of a shard together may hold in memory, unless a node says more.
inline constexpr uint64_t kShardLogBytesMax = 48 * 1024 * 1024;

// The default of ReplicaOptions::slow_apply.
inline constexpr Duration kSlowApply = Milliseconds(100);

struct ReplicaOptions final {
  GroupId group;
  raft::Options raft;             // ticks and limits; self and the seeds are filled in
  raft::Configuration bootstrap;  // the members that a new group starts with
  MemberList members;             // the list that a new group starts with
  Duration resend_interval = Milliseconds(500);
  // Of a group's entries in memory after they were applied, for followers that lag. 0:
  // limits::kLogBytesRetained.
  uint64_t log_bytes_retained = 0;
  ProposalLimits proposals;
  // The newest protocol that is spoken with peers and written to the log: a program can be told to
  // be its predecessor.
  uint32_t protocol_version_max = wire::kProtocolVersion;
  // A command that takes longer to apply is a warning in the log.
  Duration slow_apply = kSlowApply;
  // The group was opened at run time: it has no list of members but follows that of SetWanted, and
  // all its members speak wire::kHostedGroupsVersion.
  bool is_hosted = false;
  // Of a hosted group: the list that it follows, no older than this call. Suspends. Its leader asks
  // before each change, so that an old list cannot give a vote back to a member that has left.
  std::function<absl::StatusOr<std::shared_ptr<const MemberList>>(Fiber&, MonoTime deadline)>
      newest_members{};
  // Once the list has founders, a removed member stays a learner until Replica::Release. It runs
  // for so long, and hosted groups can count on its vote.
  bool keeps_removed = false;
  // Its rows have a prefix of this replica's own (row_segments.h).
  bool has_segments = false;
  // Null, or what its leader answers to AskLeader.
  std::shared_ptr<LeaderOffice> office{};
  // Null: an entry's time comes from the voters' clocks. Excludes `office`.
  DrawStamps draw_stamps{};
  // Only a hosted group may have others than those of the nodes. `bootstrap` holds these ids.
  ReplicaIds ids{};
  // Keeps running hashes of writes and results, for Replica::CompareStates.
  bool hashes_state = false;
  // Memory for hashes that all peers have compared. With them, the alarm can name an entry that a
  // restarted peer replays differently.
  size_t hash_history_bytes = 0;
  // Entries that are refused instead of applied. Each is GROUP:INDEX:CHECKSUM, as printed when
  // Apply fails. All members need the same list.
  std::vector<std::string> skip_entries{};
  // The state machine version at which the group begins if this replica proposes its first entry.
  // The machine's highest version limits it.
  uint32_t initial_machine_version = machine::kFirstMachineVersion;
  // Every program of the service speaks this protocol version, so the members can agree on it while
  // some of them are down.
  uint32_t assumed_protocol_version = 0;
  // Null, or like `newest_members`, which it needs, for the group's placement.
  std::function<absl::StatusOr<Placement>(Fiber&, MonoTime deadline)> newest_placement{};
  ReplayOptions replay{};
  // Null: the group agrees on a version only when it is asked to (founding.h).
  std::shared_ptr<const FoundingOptions> founding{};
  // Whether a rival cluster has taken the place of this one, and whether it is too early to tell.
  // Each may be null.
  std::function<bool()> gives_way{};
  std::function<bool()> looks_for_rivals{};
  // Of the node's fibers. Larger stacks may repair a crash, so they end a hold (entry_hold.h).
  size_t fiber_stack_bytes = 0;
  Mirror* mirror = nullptr;  // set on a standby
};

// What a replica holds for others, and its bounds.
struct HeldBytes final {
  uint64_t log = 0;      // entries in memory
  uint64_t log_max = 0;  // save for what was read at the start, and one append
  uint64_t pending = 0;  // of requests of this node's clients
  uint64_t pending_max = 0;
  uint64_t pending_count = 0;
  uint64_t pending_count_max = 0;
};

// This replica and another one have applied an entry differently.
struct Divergence final {
  raft::Index index;            // the first that is known to differ
  std::string message;          // names the members, the index, the command and the key
  bool is_in_majority = false;  // a majority of the voters has or had this replica's state
  bool is_serving = true;       // false: this replica refuses commands and queries
  bool is_conflict = false;     // they have committed different entries

  bool operator==(const Divergence&) const = default;
};

// The time of a group without stamps, as one replica sees it.
struct GroupTime final {
  WallTime clock;       // by a majority of the voters; this node's while too few are known
  WallTime next_entry;  // what this replica would give an entry now
  WallTime settled;     // `clock`, less the provisional jumps

  // The group's time stands still until the clocks reach it, or until Replica::AcceptClock.
  bool is_ahead() const;
};

struct ReplicaStatus final {
  raft::Role role = raft::Role::kFollower;
  NodeId leader;
  raft::Term term;
  raft::Index commit;
  raft::Index applied;
  raft::Index last_index;
  raft::Configuration configuration;
  // The state is lost, or being replaced by a snapshot: nothing is read from it.
  bool awaits_state = false;
  // The log lost a part and catches up; until then this node has no vote.
  bool abstains = false;
  // The disk is full: the log waits, or the store keeps in memory what it cannot write.
  bool no_space = false;
  // Idle by agreement: no ticks, no heartbeats.
  bool quiesced = false;
  // Reads are answered without a round just now.
  bool has_lease = false;
  // How often this replica gave up leadership because its disk did not keep up.
  uint64_t disk_stalls = 0;
  // What the members have agreed on (agreement.h).
  uint32_t agreed_version = 0;
  bool store_no_space = false;  // it is the store, perhaps beside the log
  // The state machine version that the group has agreed on, and the highest of this program.
  uint32_t machine_version = machine::kFirstMachineVersion;
  uint32_t highest_machine_version = machine::kFirstMachineVersion;
  std::optional<Divergence> divergence{};
  // Up to this index, a majority of the voters is known to have this replica's hashes.
  raft::Index verified{};
};

// What a replica has done since it was opened, for monitors.
struct ReplicaCounts final {
  uint64_t leaders_seen = 0;       // each election counts
  uint64_t failed_proposals = 0;   // of this node's clients: what became of them is not known
  uint64_t pending_proposals = 0;  // now
  uint64_t slow_applies = 0;       // commands that took longer than ReplicaOptions::slow_apply
  uint64_t slow_reads = 0;         // rounds that took longer than half a second
  uint64_t failed_reads = 0;       // rounds that told nothing
  uint64_t open_queries = 0;       // being answered now
  base::Histogram commit_times;    // see Applier
};

// Invariants: the core is stepped only by Step (so that every effect is carried out at once, in
// order); everything runs on the shard's thread.
// raft() and every raft::Message hold ids of replicas; all other ids here are those of nodes.
// Owned by the Shard. Methods that take a Fiber suspend, others do not.
class Replica final : private ApplySink, private EffectListener {
 public:
  struct Parts {
    runtime::Environment& environment;
    Log& log;
    machine::OrderedStore& store;
    SnapshotStore& snapshots;
    PeerLink& peers;
    std::unique_ptr<machine::StateMachine> machine;
    ReplicaObserver* observer = nullptr;
    OutcomeJournal* journal = nullptr;  // null: no outcomes are recorded
  };

  // Recovers the replica from its log and store. `recovered` is null for a new group, which starts
  // with options.bootstrap. A state that does not reach up to the log's start is asked for from the
  // leader; DATA_LOSS if there is nobody to ask, and as said by Log.
  static absl::StatusOr<std::unique_ptr<Replica>> Open(Fiber& fiber, Parts parts,
                                                       const ReplicaOptions& options,
                                                       RecoveredGroup* recovered);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;
  ~Replica() override;

  // Works until something fails that this node must not survive (its disk, its store).
  absl::Status Run(Fiber& fiber);

  // Executes a command on the replicated state machine, exactly once, and returns its result.
  // RESOURCE_EXHAUSTED: refused, nothing happened. DEADLINE_EXCEEDED, ABORTED: outcome unknown.
  // FAILED_PRECONDITION: it needs a newer state machine version. UNAVAILABLE: the state has
  // diverged, or the group is held at a crashing entry. INTERNAL: an operator has skipped it.
  absl::StatusOr<std::string> Propose(Fiber& fiber, std::string command, MonoTime deadline,
                                      machine::Purpose purpose = machine::Purpose::kRequest);
  // The same for an encoded KeyedCommand, which is applied once per key (keyed_results.h). The
  // first one has the members agree on the protocol version that it needs.
  absl::StatusOr<std::string> ProposeKeyed(Fiber& fiber, std::string keyed, MonoTime deadline);
  // OK: what this replica answers from now on is not older than this call, or than that long before
  // it by this node's own clock. DEADLINE_EXCEEDED: no leader confirmed that in time.
  absl::Status CatchUp(Fiber& fiber, MonoTime deadline, Duration max_staleness = Duration(0));
  // Asks this replica's state machine, after CatchUp if it is to be linearizable. UNAVAILABLE: its
  // state is being replaced or has diverged. INTERNAL: the machine threw an exception.
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request, Consistency consistency,
                                    MonoTime deadline);
  // For a group with stamps. OK: every entry with that stamp or a smaller one is applied here or
  // never will be. REQUIRES: the clock has handed out `stamp`; or it is the greatest time, which
  // stands for all stamps that were handed out before this call. DEADLINE_EXCEEDED.
  absl::Status CatchUpWithAccepted(Fiber& fiber, WallTime stamp, MonoTime deadline);
  // For a group with an office: the first of `count` values from its leader, who answers after this
  // call began. DEADLINE_EXCEEDED.
  absl::StatusOr<uint64_t> AskLeader(Fiber& fiber, uint64_t count, MonoTime deadline);
  // Suspends until that entry, or a later one, is applied here: false at the deadline.
  bool AwaitApplied(Fiber& fiber, raft::Index index, MonoTime deadline);
  // Suspends until some leader is known: false at the deadline.
  bool AwaitLeader(Fiber& fiber, MonoTime deadline);

  // Has the members changed (member_change.h). Errors as Propose; a refusal is a value. Granted
  // does not mean done: see AwaitPlace. UNIMPLEMENTED: the group is hosted.
  absl::StatusOr<MemberRefusal> ChangeMembers(Fiber& fiber, const MemberChange& change,
                                              MonoTime deadline);
  // The list as applied here; of a hosted group, the list that it follows.
  const std::shared_ptr<const MemberList>& members() const {
    const bool follows = options_.is_hosted && reconfiguration_.wanted() != nullptr;
    return follows ? reconfiguration_.wanted() : applier_->members();
  }
  bool is_hosted() const { return options_.is_hosted; }
  uint64_t history_tag() const { return applier_->history_tag(); }
  // As leader, brings the group's configuration there, step by step.
  void SetWanted(std::shared_ptr<const MemberList> list);
  // Ignores all but a newer one. REQUIRES: ReplicaOptions::newest_placement.
  void SetPlacement(Placement placement);
  const Placement& placement() const { return reconfiguration_.placement(); }
  // Whether this replica leads, and the configuration has reached that version of the placement.
  bool IsPlaced(uint64_t version) const;
  bool is_dormant() const;
  // Writes a dormant replica's unapplied entries again, so that they pin no old log segment.
  void RewriteDormantLog();
  // No other group needs this removed member any more (ReplicaOptions::keeps_removed). Only this
  // replica knows it, until it restarts.
  void Release(NodeId node);
  // Suspends until the node has that place in the configuration as applied here: false at the
  // deadline.
  enum class Place { kNone, kLearner, kVoter, kAny };
  bool AwaitPlace(Fiber& fiber, NodeId node, Place place, MonoTime deadline);
  // Hands leadership over. FAILED_PRECONDITION: this replica does not lead. INVALID_ARGUMENT: the
  // target is no other voter. DEADLINE_EXCEEDED: somebody else, or nobody new, leads. Suspends.
  absl::Status TransferLeadership(Fiber& fiber, NodeId target, MonoTime deadline);

  // Suspends until the group has the versions that its cluster began with (founding.h). Proposals
  // and CatchUp do that by themselves. Errors as Propose.
  absl::Status AwaitFounding(Fiber& fiber, MonoTime deadline);
  // Has the members agree that they speak this version, for good. FAILED_PRECONDITION: this replica
  // does not lead, or a member does not speak it, or is not there to say so. Else as Propose.
  // From wire::kStateReportsVersion on, it includes FinishUpgrade. That refuses to raise one group
  // of a service with slots: use GroupClient::AgreeOn.
  absl::Status AgreeOn(Fiber& fiber, uint32_t version, MonoTime deadline);
  // The same from any member, for a command that needs this version, and at once if they have
  // agreed. FAILED_PRECONDITION: a member does not speak it, or is not there to say so.
  absl::Status EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime deadline);
  // Raises the state machine version to the highest of the members' programs, and the protocol to
  // wire::kStateReportsVersion. Any member may call it. FAILED_PRECONDITION: a member is older than
  // another, or is not connected. Else as Propose.
  absl::Status FinishUpgrade(Fiber& fiber, MonoTime deadline);
  // Proposes one of the framework's own commands (EnvelopeKind::kAgree). Errors: as Propose.
  // REQUIRES: the members have agreed on a protocol version that has the command.
  absl::Status ProposeAgreement(Fiber& fiber, std::string command, MonoTime deadline);
  // As applied here.
  uint32_t agreed_version() const {
    return std::max(applier_->agreed_version(),
                    options_.is_hosted ? wire::kHostedGroupsVersion : 0);
  }

  GroupTime ReadTime();
  // Sets the group's time to GroupTime::clock, even backwards, and makes all jumps final. Does
  // nothing in a group with stamps. Any member may call it. Errors as EnsureAgreed and Propose.
  absl::Status AcceptClock(Fiber& fiber, MonoTime deadline);
  // The time of the last AcceptClock that this process has applied.
  WallTime clock_accepted_at() const { return applier_->clock_accepted_at(); }
  const std::shared_ptr<LeaderOffice>& office() const { return options_.office; }

  // From peers, by the Shard.
  void Receive(raft::Message message);
  void ReceiveForward(NodeId from, wire::Forward forward);
  void ReceiveForwardRefused(const wire::ForwardRefused& refused);
  void ReceiveQuestion(NodeId from, const wire::Question& question);
  void ReceiveAnswer(const wire::Answer& answer);
  void ReceiveStateReport(NodeId from, const wire::StateReport& report);
  void ReceiveVersionPoll(NodeId from, const wire::VersionPoll& poll);
  void SnapshotSent(NodeId to, raft::Index index, bool ok);
  // As leader, how the member is; nothing: it is none, or this replica does not lead.
  std::optional<raft::PeerStatus> Peer(NodeId id) const;
  // Suspends until some follower answers an append, or the deadline.
  void AwaitReply(Fiber& fiber, MonoTime deadline) { waiters_.reply.Wait(fiber, deadline); }
  // Sends committed entries that the core has forgotten (log_feed.h).
  void SendFromLog(NodeId to, raft::AppendRequest request);
  size_t append_bytes_max() const { return options_.raft.append_bytes_max; }
  void PeerUnreachable(NodeId peer);
  void PeerConnectionLost(NodeId peer);

  // Nothing at all comes from the peer's node, or it is another process now.
  void PeerSilent(NodeId peer);

  // From the Shard's clock; the number of the tick, the same for all groups.
  void Tick(uint64_t number);
  // True if there is nothing to tick for; PeerLink::OnAwake says when there is again.
  bool FallAsleep();
  // One round of the divergence check. The Shard calls it regularly, also while the group is idle.
  void CompareStates(Fiber& fiber);
  const std::optional<Divergence>& divergence() const;
  // Lets the log forget what the flushed state covers; asks for a flush if it retains too much.
  // LogBacklog explains `is_shard_due` and the share.
  absl::Status CompactLog(Fiber& fiber, LogPressure pressure, bool is_shard_due = false);
  uint64_t unflushed_share() const { return is_dormant() ? 0 : backlog_->unflushed_share(); }

  // See LogBacklog.
  bool SnapshotMayWait(raft::Index taken, uint64_t sent, uint64_t whole) const {
    return backlog_->SnapshotMayWait(taken, sent, whole);
  }

  // Raises this replica's priority to lead by one, or takes that back. Lasts until it is closed.
  void SetPreferred(bool is_preferred);
  // Leader: hands over to the most caught-up voter, if there is another.
  void GiveUpLeadership();
  // The same for a graceful stop: nobody hands it back.
  void PrepareToStop();
  // Suspends until somebody else leads, nobody else can, or the deadline.
  void AwaitHeir(Fiber& fiber, MonoTime deadline);
  // For a group that has lost its quorum and was given up: takes the whole log as committed, and
  // ignores all peers from now on. Returns the last index.
  raft::Index SealLog();
  // Records that the replica has not crashed. REQUIRES: Run has ended.
  void RecordStop();

  ReplicaStatus status() const;
  HeldBytes held() const;
  ReplicaCounts counts() const;
  // Whether leaders keep changing: six times within five minutes, and once in the last one.
  bool IsFlapping() const;
  const raft::Raft& raft() const { return *raft_; }
  const ReplicaIds& ids() const { return options_.ids; }
  // The node that leads; 0: none is known.
  NodeId leader() const { return ids().NodeOf(raft_->leader()); }
  ReplicaId id() const { return options_.raft.self; }
  // Of everything in the shard's store. Once the cluster hosts groups, of this group alone.
  uint64_t store_bytes() const;
  uint64_t store_live_bytes() const { return std::min(store_.LiveBytes(), store_bytes()); }
  // See OrderedStore.
  absl::Status StartCompaction() { return store_.StartCompaction(); }
  GroupId group() const { return options_.group; }
  // UNAVAILABLE: the state is being replaced or has diverged, so clients must not see it.
  absl::Status CheckReadable() const;
  // A pinned view of the state, and what it reflects is in its kAppliedKey row.
  std::unique_ptr<machine::StoreView> Snapshot();
  machine::StateMachine& machine() { return *machine_; }
  // Hears events that the state machine publishes, in index order; null to stop.
  void SetSubscriber(std::function<void(raft::Index, const std::string&)> subscriber);

 private:
  class DutyContext;
  // They step the core.
  friend class DivergenceAlarm;
  friend class Dormancy;
  friend class EntryHold;
  friend class Shard;  // calls SetShutsOutMember

  Replica(Parts parts, const ReplicaOptions& options);

  void Step(raft::Effects effects);
  void WakeUp();
  // The core, told the time if it wants to know.
  raft::Raft& Core();
  void Dispatch();
  void StartReadRound();
  absl::StatusOr<std::string> ProposeAs(Fiber& fiber, EnvelopeKind kind, std::string command,
                                        MonoTime deadline, machine::Purpose purpose);
  // Appends the requests of a node, this one included, or tells it that they are refused. `stamp`:
  // of the first request; a group with stamps refuses without it.
  void TakeForward(NodeId from, wire::Forward forward, std::optional<int64_t> stamp);
  // Has the core append what is not in the log already. Nothing of it was, if that is refused.
  raft::ProposeRefusal AppendRequests(wire::Forward forward, std::optional<int64_t> stamp);
  std::optional<WallTime> ReadMajorityClock();
  void SetEntryTimes(std::vector<raft::Proposal>& proposals);
  void OpenLeaderCalls();
  void OnStampsFail();
  // Keeps this replica from taking the leadership back until it gets stamps again.
  [[noreturn]] void AwaitStamps(Fiber& fiber);
  // At a leader: the last index of its log, once the stamps that it has asked for are in it.
  absl::StatusOr<uint64_t> EndOfAccepted(Fiber& fiber, MonoTime deadline);
  void ManageDuty(Fiber& fiber);
  // While the node refuses a member's connections, this replica leads only if no other can.
  // The shard calls it once a second.
  void SetShutsOutMember(bool shuts_out);
  // Only the second steps the core, to tell the leader.
  void SetPriority();
  void UpdatePriority();
  void NoteLeaderChange();
  // `is_newest`: the wanted list was asked for after the configuration last changed.
  void ApproachWanted(bool is_newest = false);
  [[noreturn]] void ConfirmWanted(Fiber& fiber);
  absl::Status Recover(Fiber& fiber, raft::InitialState& initial);
  void LeaveIfFull();
  absl::Status CheckState(raft::InitialState& initial);
  // Whether the store has nothing that the log continues.
  bool AwaitsState() const;

  // ApplySink
  void OnBatchApplied(raft::Index index, std::vector<AppliedRequest> requests) override;
  void OnSnapshotInstalled(const raft::SnapshotMeta& meta) override;
  void OnSnapshotRejected(const raft::SnapshotMeta& meta, const absl::Status& cause) override;
  void OnPublished(raft::Index index, const std::string& event) override;
  void OnMembersChanged() override;
  void OnSlowApply(raft::Index index, std::string_view command, Duration took) override;
  bool IsAwaited(SessionId session, RequestNumber number) const override {
    return proposals_.IsPending(session, number);
  }
  void OnSkipped(const raft::Entry& entry) override;
  void OnMachineVersionRaised(raft::Index index, uint32_t version) override;
  // EffectListener
  void OnReads(std::vector<raft::ReadReady> ready, std::vector<raft::ReadId> failed) override;
  void OnSnapshotWanted(NodeId follower) override;
  void OnEvent(const raft::Event& event) override;

  runtime::Environment& environment_;
  Log& log_;
  machine::OrderedStore& store_;
  SnapshotStore& snapshots_;
  PeerLink& peers_;
  ReplicaObserver* observer_;
  ReplicaOptions options_;
  std::unique_ptr<machine::GroupStore> group_store_;
  std::unique_ptr<machine::StateMachine> machine_;
  std::unique_ptr<raft::Raft> raft_;
  std::unique_ptr<ReplayCheck> replay_;
  std::unique_ptr<Applier> applier_;
  std::unique_ptr<ProposalTracker> tracker_;
  std::unique_ptr<EffectRunner> effects_;
  std::unique_ptr<LogBacklog> backlog_;
  Proposals proposals_;
  SessionTerm session_term_;
  AppendedRequests appended_;  // while this replica leads
  Reads reads_;
  std::unique_ptr<MajorityClock> majority_clock_;
  Reconfiguration reconfiguration_;
  std::unique_ptr<Stamping> stamping_;  // null: the group has no stamps
  std::unique_ptr<LeaderCalls> calls_;  // null: nor has it an office
  std::unique_ptr<WriteWindow> window_;
  std::unique_ptr<VersionAgreement> versions_;
  std::unique_ptr<Founding> founding_;
  std::unique_ptr<DivergenceAlarm> alarm_;
  std::unique_ptr<Dormancy> dormancy_;
  // Who waits for what.
  struct Waiters final {
    fiber::WaitQueue applied;  // a higher applied index
    fiber::WaitQueue leader;
    fiber::WaitQueue role;
    fiber::WaitQueue configuration;
    fiber::WaitQueue change_wanted;  // ConfirmWanted
    fiber::WaitQueue reply;          // to an append
    fiber::WaitQueue stamps_failed;  // AwaitStamps
  };
  Waiters waiters_;
  std::function<void(raft::Index, const std::string&)> subscriber_;
  MonoTime next_shut_out_handover_;
  uint32_t shut_out_handovers_ = 0;  // since the node began to refuse a member
  raft::Ticks full_ticks_ = 0;       // for so long the log has been waiting for space
  bool is_asleep_ = false;           // nobody ticks it
  bool is_preferred_ = false;
  bool shuts_out_member_ = false;
  bool is_stopping_ = false;
  bool lacks_stamps_ = false;
  bool is_sealed_ = false;
  uint64_t disk_stalls_ = 0;
  std::vector<MonoTime> leader_changes_;  // the last few, the oldest first
  raft::Term last_led_term_;
  ReplicaCounts counts_;  // counts() adds what others count
  std::unique_ptr<EntryHold> hold_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_REPLICA_H_
