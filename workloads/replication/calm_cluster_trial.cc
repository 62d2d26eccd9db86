// Three nodes with long timers, and one step at a time. Under random faults a timeout hides a lost
// wake-up, and no counter has a known value. Here a call must end well within one tick, counters
// are exact, and an idle cluster must write nothing and hold nothing.
#include <algorithm>
#include <array>
#include <set>

#include "framework/base/limits.h"
#include "framework/base/status_macros.h"
#include "framework/members/envelope.h"
#include "framework/node/node.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/simulated_store.h"
#include "sim/connection_count.h"
#include "workloads/replication/tally_machine.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using absl::StatusCode;
using replica::Replica;

constexpr uint64_t kCalmSteps = 40;
constexpr Duration kCalmTick = Milliseconds(100);
constexpr raft::Ticks kCalmElectionTicks = 10;
// Several round trips and fsyncs.
constexpr Duration kPromptly = Milliseconds(10);
// For what has to wait for a timer.
constexpr Duration kEventually = Seconds(20);

struct CalmMember final {
  replica::Shard* shard() const {
    return node->running() ? shared->directory.slot(ShardId(0)).shard : nullptr;
  }
  Replica& replica() const { return *shard()->group(options.group); }

  replica::NodeOptions options;
  std::unique_ptr<replica::NodeShared> shared;
  fiber::Event stop;
  std::unique_ptr<sim::SimNode> node;
  uint64_t leader_changes = 0;  // that this process has seen
};

class CalmClusterTrial final {
 public:
  explicit CalmClusterTrial(Trial& trial) : trial_(trial), host_(trial) {}

  void Run() {
    for (size_t i = 0; i < members_.size(); ++i) Configure(members_[i], NodeId(i + 1));
    for (CalmMember& member : members_) Boot(member);
    AwaitLeader(kEventually);
    // The first leader may not yet be connected to everybody.
    world_.RunFor(Seconds(1));
    while (trial_.NextStep(kCalmSteps)) {
      Step(trial_.OneOf(members_));
      world_.RunFor(kPromptly + Milliseconds(static_cast<int64_t>(trial_.Below(100))));
      if (!trial_.has_failed()) CheckLeadership();
    }
  }

 private:
  using ReplicaCall = std::function<absl::Status(Fiber&, Replica&, MonoTime deadline)>;

  void Configure(CalmMember& member, NodeId id) {
    member.node = std::make_unique<sim::SimNode>(
        world_, host_.network(), sim::SimNode::Options{id, absl::StrCat("m", id.value())});
    replica::NodeOptions& options = member.options;
    options.cluster = ClusterId(7);
    for (size_t i = 1; i <= members_.size(); ++i)
      options.members[NodeId(i)] = {absl::StrCat("m", i, ":2380")};
    options.make_machine = MakeTallyMachine;
    options.open_store = sim::OpenSimulatedRocks(*member.node);
    options.store_name = "db";
    options.initial_machine_version = 1;
    options.tick = kCalmTick;
    options.raft.election_ticks = kCalmElectionTicks;
    options.raft.heartbeat_ticks = options.raft.lost_leader_ticks = 2;
    if (quiesces_) options.raft.quiesce_ticks = kCalmElectionTicks;
    if (has_short_log_) options.log_bytes_retained = 4096;
    if (is_apply_slow_) options.slow_apply = Duration(0);
    options.log.segment_bytes = 65'536;
    options.log.followers_bytes_max = 0;
    options.scrub.bytes_per_second = 0;
    if (trial_.OneIn(6)) options.protocol_version_max = DrawVersion();
    common_version_ = std::min(common_version_, options.protocol_version_max);
  }

  uint32_t DrawVersion() {
    return wire::kProtocolVersion -
           static_cast<uint32_t>(trial_.Below(wire::kProtocolVersion - wire::kAgreeingVersion + 1));
  }

  void Boot(CalmMember& member) {
    member.shared = std::make_unique<replica::NodeShared>(1);
    member.stop.Reset();
    member.leader_changes = 0;
    member.node->Boot([this, &member](Fiber& fiber, runtime::Environment& environment) {
      trial_.ExpectOk(
          replica::RunNode(fiber, environment, member.options, *member.shared, member.stop),
          "a node");
    });
  }

  bool Await(const char* what, Duration limit, absl::FunctionRef<bool()> is_done) {
    const sim::VirtualTime end = world_.now() + limit;
    while (!trial_.has_failed() && !is_done() && world_.now() <= end && world_.Step()) {
    }
    trial_.Expect(world_.now() <= end, what, " takes more than ", limit / Milliseconds(1), " ms");
    return !trial_.has_failed();
  }

  // Runs `count` of these calls at once.
  void Call(CalmMember& member, const char* what, StatusCode code, Duration limit,
            const ReplicaCall& call, uint64_t count = 1) {
    if (trial_.has_failed()) return;
    fiber::Scope calls(member.shard()->environment().scheduler);
    for (; count > 0; --count) {
      calls.Spawn("call", [&](Fiber& fiber) {
        trial_.ExpectCode(call(fiber, member.replica(), fiber.now() + 2 * limit), code, what);
      });
    }
    Await(what, limit, [&] { return calls.size() == 0; });
  }

  // Until all running members follow one of them, who is not `former`.
  void AwaitLeader(Duration limit, const CalmMember* former = nullptr) {
    const auto is_followed = [&](const CalmMember& one) {
      return &one != former && one.shard() != nullptr &&
             std::ranges::all_of(members_, [&](const CalmMember& other) {
               return &other == former ||
                      (other.shard() != nullptr && other.replica().leader() == one.node->id());
             });
    };
    if (!Await("finding a leader", limit,
               [&] { return std::ranges::any_of(members_, is_followed); }))
      return;
    CalmMember* const before =
        std::exchange(leader_, &*std::ranges::find_if(members_, is_followed));
    if (before == leader_) return;
    term_ = leader_->replica().status().term;
    changed_at_ = world_.now();
    for (CalmMember& member : members_) member.leader_changes += before != nullptr ? 1 : 0;
  }

  void CheckLeadership() {
    const bool is_recent = world_.now() - changed_at_ < Seconds(59) &&
                           world_.now() < sim::VirtualTime() + Seconds(300);
    for (const CalmMember& member : members_) {
      const Replica& replica = member.replica();
      trial_.Expect(replica.status().term == term_ && replica.leader() == leader_->node->id(),
                    "there is an election without cause");
      trial_.Expect(replica.counts().leaders_seen > member.leader_changes,
                    "a leader is not counted");
      trial_.Expect(!is_recent || replica.IsFlapping() == (member.leader_changes >= 6),
                    "flapping is misjudged after ", member.leader_changes, " changes");
    }
  }

  void Step(CalmMember& member) {
    const uint64_t dice = trial_.Below(100);
    if (dice < 30) return Write(member);
    if (dice < 50) return Read(member, kPromptly);
    if (dice < 75) return Transfer(trial_.OneIn(6) ? member : *leader_);
    if (dice < 83) return Agree(member);
    if (dice < 85) return WriteTooMuch(member);
    if (dice < 88) return Prefer(member);
    if (dice < 93) return Restart(member);
    Idle();
  }

  void Write(CalmMember& member) {
    if (trial_.has_failed()) return;
    const std::string command = DrawTallyCommand(trial_);
    const uint64_t count = 1 + trial_.Below(3);
    std::multiset<std::string> expected;
    std::multiset<std::string> results;
    while (model_.Knows(command) && expected.size() < count) expected.insert(model_.Apply(command));
    const auto propose = [&](Fiber& fiber, Replica& replica, MonoTime deadline) -> absl::Status {
      ASSIGN_OR_RETURN(const std::string result, replica.Propose(fiber, command, deadline));
      results.insert(result);
      return absl::OkStatus();
    };
    // A full log waits for its next compaction.
    Call(member, "a write",
         model_.Knows(command) ? StatusCode::kOk : StatusCode::kFailedPrecondition,
         has_short_log_ ? kEventually : kPromptly, propose, count);
    trial_.Expect(results == expected, "a write has a wrong result");
  }

  void Read(CalmMember& member, Duration limit) {
    const auto read = [&](Fiber& fiber, Replica& replica, MonoTime deadline) -> absl::Status {
      // Some arrive during another one's round.
      fiber.SleepFor(Microseconds(static_cast<int64_t>(trial_.Below(150))));
      RETURN_IF_ERROR(replica.CatchUp(fiber, deadline));
      const MonoTime confirmed = fiber.now();
      const raft::Index applied = replica.status().applied;
      RETURN_IF_ERROR(replica.CatchUp(fiber, deadline, 4 * limit));
      // Another read's round may have confirmed entries that this member still had to apply.
      trial_.Expect(fiber.now() == confirmed || sim::Exempts(replica.status().applied > applied,
                                                             {"exemption.stale_read_met_apply"}),
                    "a read that may be stale waits for a round");
      ASSIGN_OR_RETURN(const Table rows, ReadTable(fiber, *replica.Snapshot()));
      trial_.Expect(rows == model_.rows, "a read finds the wrong rows");
      return absl::OkStatus();
    };
    Call(member, "a read", StatusCode::kOk, limit, read, 1 + trial_.Below(3));
  }

  void Transfer(CalmMember& member) {
    const NodeId target(1 + trial_.Below(members_.size() + 1));
    const StatusCode code = &member != leader_                 ? StatusCode::kFailedPrecondition
                            : target.value() > members_.size() ? StatusCode::kInvalidArgument
                                                               : StatusCode::kOk;
    Call(member, "a leadership transfer", code, kPromptly,
         [&](Fiber& fiber, Replica& replica, MonoTime deadline) {
           return replica.TransferLeadership(fiber, target, deadline);
         });
    AwaitLeader(kPromptly);
    trial_.Expect(code != StatusCode::kOk || leader_->node->id() == target, "another node leads");
  }

  void Prefer(CalmMember& member) {
    const auto set = [&](bool is_preferred) {
      Call(member, "a preference", StatusCode::kOk, kPromptly,
           [&](Fiber&, Replica& replica, MonoTime) {
             replica.SetPreferred(is_preferred);
             return absl::OkStatus();
           });
    };
    set(true);
    Await("electing the preferred member", kEventually,
          [&] { return member.replica().leader() == member.node->id(); });
    AwaitLeader(kPromptly);
    set(false);
  }

  void Agree(CalmMember& member) {
    const bool migrates = trial_.OneIn(3);
    const uint32_t version = migrates ? wire::kStateReportsVersion : DrawVersion();
    const bool succeeds =
        version <= common_version_ && (!migrates || model_.version == 2 || model_.CanMigrate());
    // It decides by what it has applied.
    Read(member, kPromptly);
    // A follower may apply the new protocol first. The leader then drops the migration that it
    // forwards, and it sends that again.
    const bool may_resend =
        sim::Exempts(migrates && &member != leader_ && member.replica().agreed_version() < version,
                     {"exemption.follower_agrees_first"});
    Call(member, "an agreement", succeeds ? StatusCode::kOk : StatusCode::kFailedPrecondition,
         may_resend ? Duration(Seconds(2)) : kPromptly,
         [&](Fiber& fiber, Replica& replica, MonoTime deadline) {
           RETURN_IF_ERROR(migrates ? replica.FinishUpgrade(fiber, deadline)
                                    : replica.EnsureAgreed(fiber, version, deadline));
           trial_.Expect(replica.agreed_version() >= version, "a version is not agreed on");
           return absl::OkStatus();
         });
    if (succeeds && migrates) model_.Migrate();
    if (common_version_ >= wire::kKeyedCommandsVersion) return;
    Call(member, "an idempotency key beside an old member", StatusCode::kUnavailable, kPromptly,
         [](Fiber& fiber, Replica& replica, MonoTime deadline) {
           return replica.ProposeKeyed(fiber, "", deadline).status();
         });
  }

  void WriteTooMuch(CalmMember& member) {
    const bool is_old = common_version_ < wire::kLargeEntriesVersion;
    // Filling that much memory costs as much as the rest of a run.
    if (!is_old && !trial_.OneIn(8)) return;
    const size_t bytes = (is_old ? limits::kEntryBytesForAll : limits::kEntryBytesMax) -
                         replica::kEnvelopeHeaderBytes + 1;
    Call(member, "an oversized write", StatusCode::kInvalidArgument, kPromptly,
         [&](Fiber& fiber, Replica& replica, MonoTime deadline) {
           return replica.Propose(fiber, std::string(bytes, kPutCommand), deadline).status();
         });
  }

  void Restart(CalmMember& member) {
    if (&member == leader_ || trial_.OneIn(2)) {
      member.stop.Set();
    } else {
      member.node->Kill();
    }
    AwaitLeader(kPromptly, &member);
    if (!Await("a graceful stop", Seconds(1),
               [&] { return member.node->state() == sim::SimNode::State::kOff; }))
      return;
    for (uint64_t count = trial_.Below(has_short_log_ ? 30 : 3); count > 0; --count)
      Write(*leader_);
    world_.RunFor(Seconds(static_cast<int64_t>(trial_.Below(5))));
    Boot(member);
    AwaitLeader(kEventually);
    Read(member, kEventually);
    // The other follower dials it again.
    world_.RunFor(Seconds(2));
  }

  void Idle() {
    const auto progress = [&] {
      uint64_t sum = 0;
      for (const CalmMember& member : members_)
        sum += member.shard()->log().stats().batches + member.replica().status().last_index.value();
      return sum;
    };
    world_.RunFor(4 * kCalmElectionTicks * kCalmTick);
    if (trial_.has_failed()) return;
    const uint64_t before = progress();
    world_.RunFor(kCalmElectionTicks * kCalmTick);
    if (trial_.has_failed()) return;
    trial_.Expect(progress() == before, "an idle cluster writes to its logs");
    for (const CalmMember& member : members_) {
      CheckIdleReplica(member);
      CheckIdleNode(member);
    }
  }

  void CheckIdleReplica(const CalmMember& member) {
    const replica::ReplicaStatus status = member.replica().status();
    const replica::ReplicaCounts counts = member.replica().counts();
    trial_.Expect(status.applied == leader_->replica().status().last_index, "an idle member lags");
    trial_.Expect(
        status.quiesced == quiesces_ && member.shard()->awake_groups() == (quiesces_ ? 0U : 1U),
        "an idle group quiesces against its setting, or stays awake");
    trial_.Expect(counts.pending_proposals + counts.failed_proposals + counts.open_queries +
                              status.disk_stalls ==
                          0 &&
                      !status.divergence,
                  "a healthy replica reports trouble");
    trial_.Expect(
        !has_short_log_ || member.replica().held().log < member.options.log_bytes_retained,
        "an idle replica keeps too much of its log");
    if (member.node->incarnation() > 1) return;
    trial_.Expect(counts.failed_reads + counts.slow_reads == 0, "a prompt read counts as bad");
    trial_.Expect(counts.slow_applies == (is_apply_slow_ ? model_.count : 0),
                  "slow commands are miscounted");
  }

  void CheckIdleNode(const CalmMember& member) {
    const replica::ShardCounts counts = member.shard()->counts();
    const replica::LogStats log = member.shard()->log().stats();
    trial_.Expect(counts.late_heartbeats + log.slow_syncs + log.rewrites == 0 &&
                      !counts.lacks_outcomes && !counts.lacks_vote,
                  "a healthy shard reports trouble");
    trial_.Expect(member.node->disk().Find("shard-0/snapshots")->entries.empty(),
                  "an installed snapshot's file stays");
    for (const CalmMember& other : members_) {
      trial_.Expect(sim::CountConnections(host_.network(), member.node->host(),
                                          other.node->host()) == (&other == &member ? 0U : 2U),
                    "two idle members have other than one connection each way");
    }
  }

  Trial& trial_;
  const bool quiesces_ = trial_.OneIn(2);
  const bool has_short_log_ = trial_.OneIn(3);
  const bool is_apply_slow_ = trial_.OneIn(3);
  Host host_;
  sim::World& world_ = host_.world();
  TallyModel model_;
  uint32_t common_version_ = wire::kProtocolVersion;
  std::array<CalmMember, 3> members_;
  CalmMember* leader_ = nullptr;
  raft::Term term_;
  sim::VirtualTime changed_at_;
};

}  // namespace

void TryCalmCluster(Trial& trial) { CalmClusterTrial(trial).Run(); }

}  // namespace lockstep::replication
