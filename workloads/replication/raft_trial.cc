// Raft cores under a random schedule (workloads/raft), with calm phases, lost states and input that
// they must refuse. They must be safe after each step, and make progress after healing. Single
// cores with a made-up past show when they campaign, and which sessions they would register.
#include <algorithm>
#include <map>
#include <set>

#include "framework/members/envelope.h"
#include "framework/raft/conflict.h"
#include "framework/replica/late_registration.h"
#include "framework/store/memory_store.h"
#include "sim/cluster/exemptions.h"
#include "workloads/raft/schedule.h"
#include "workloads/replication/trial.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using raft::Index;
using raft::testing::Schedule;

constexpr uint64_t kCoreSteps = 100;
constexpr uint64_t kCoreRounds = 3;

class CoresTrial final {
 public:
  explicit CoresTrial(Trial& trial) : trial_(trial) {}

  void Run(uint64_t last_step) {
    while (trial_.NextStep(last_step)) {
      for (uint64_t count = trial_.Below(40); count > 0; --count)
        schedule_.Play(static_cast<uint32_t>(trial_.Number()));
      KeepOldMessages();
      const uint64_t id = 1 + trial_.Below(size_);
      cluster_.is_up(id) ? Disturb(id) : cluster_.Restart(id);
      if (cluster_.is_up(id)) trial_.AddToHash(cluster_.raft(id).commit().value());
      CheckSafety();
    }
    // The longest log may then have no state, and begin after the end of the others.
    if (trial_.has_failed() ||
        sim::Exempts(2 * lost_states_.size() >= size_, {"exemption.most_states_lost"}))
      return;
    trial_.Expect(schedule_.Recovers(), "a command does not reach all members after healing");
    CheckSafety();
  }

 private:
  void CheckSafety() {
    trial_.Expect(schedule_.safety().violation().empty(), schedule_.safety().violation());
    for (const raft::Message& message : cluster_.network()) {
      if (!cluster_.is_up(message.to.value())) continue;
      const auto conflict =
          raft::FindConflict(cluster_.raft(message.to.value()), message, Index(0));
      trial_.Expect(!conflict || !conflict->is_proven, "a correct message counts as a conflict");
    }
  }

  void Disturb(uint64_t id) {
    raft::Raft& core = cluster_.raft(id);
    switch (trial_.Below(24)) {
      case 0:
        return cluster_.Campaign(id);
      case 1:
        return cluster_.Handle(id, core.Wake());
      case 2:
        return cluster_.Handle(id, core.TransferLeadership(NodeId(1 + trial_.Below(size_))));
      case 3:
        return ProposeInvalidConfiguration(id);
      case 4:
        return SendInvalidMessage(id);
      case 5:
        return CheckConflicts(id);
      case 6:
        return LoseState(id);
      case 7:
        return cluster_.Compact(id);
      case 8:
      case 9:
        if (trial_.OneIn(2)) cluster_.Isolate(id);
        cluster_.RunTicks(trial_.Below(30));
        return cluster_.Heal();
      case 10:
        return SendInvalidReply();
      case 11:
        return AskToQuiesce(id);
      case 12:
        return SendOldMessage();
      case 13:
        return SendUnaskedSnapshot(id);
      case 14:
        return StallApplier(id);
      case 15:
        return RestartChanged(id);
      case 16:
        return LeaveBehind(id);
      case 17:
        return trial_.OneIn(10) ? FloodWithReads() : RepeatApplied(id);
      default:
        return;
    }
  }

  void KeepOldMessages() {
    for (const raft::Message& message : cluster_.network()) {
      if (std::holds_alternative<raft::InstallSnapshot>(message.body) || trial_.OneIn(30))
        old_messages_.push_back(message);
    }
  }

  void SendOldMessage() {
    if (!old_messages_.empty()) cluster_.network().push_back(trial_.OneOf(old_messages_));
  }

  // As if the transfer had taken so long that the entries came first.
  void SendUnaskedSnapshot(uint64_t id) {
    const uint64_t leader = cluster_.leader();
    if (leader == 0 || leader == id) return;
    const raft::Raft& core = cluster_.raft(leader);
    if (core.applied() > Index(0) && core.applied() >= core.snapshot().index)
      cluster_.node(leader).send_snapshot_to.emplace_back(id);
  }

  // It applies nothing until the next stall or calm phase, and hears nothing for some timeouts.
  void StallApplier(uint64_t id) {
    schedule_.Hold(trial_.OneIn(3) ? std::set<uint64_t>() : std::set{id});
    for (uint64_t count = trial_.Below(200); count > 0; --count)
      schedule_.Play(static_cast<uint32_t>(trial_.Number()));
    if (cluster_.is_up(id)) cluster_.Tick(id, trial_.Below(70));
  }

  // It lags sooner, or abstains as after a repair that has cost it nothing.
  void RestartChanged(uint64_t id) {
    cluster_.Crash(id);
    raft::testing::Node& node = cluster_.node(id);
    node.options.unapplied_max = trial_.OneIn(2) ? 1 : raft::Options().unapplied_max;
    if (id == size_ && size_ > 2 && victims_ == 0 && !changes_members_)
      node.disk.hard_state.abstains = true;
    cluster_.Restart(id);
  }

  // The others cut their logs while it is away, and then some of them lose their states.
  void LeaveBehind(uint64_t id) {
    cluster_.Isolate(id);
    cluster_.RunTicks(25);
    for (int round = 0; round < 2 && cluster_.leader() != 0; ++round) {
      cluster_.Propose(cluster_.leader(), "while away");
      cluster_.Settle();
      for (const uint64_t other : cluster_.ids()) {
        if (cluster_.is_up(other) && trial_.OneIn(2)) cluster_.Compact(other);
      }
    }
    for (const uint64_t other : cluster_.ids()) {
      if (other != id) LoseState(other);
    }
    cluster_.Heal();
    cluster_.RunTicks(trial_.Below(70));
  }

  void RepeatApplied(uint64_t id) {
    raft::Raft& core = cluster_.raft(id);
    const Index applied = core.applied();
    cluster_.Handle(id, core.Applied(Index(trial_.Below(applied.value() + 1))));
    trial_.Expect(core.applied() == applied, "the applied index goes back");
  }

  // Their rounds are lost, and must not pile up without a bound.
  void FloodWithReads() {
    const uint64_t leader = cluster_.leader();
    if (leader == 0) return;
    uint64_t rounds = 0;
    for (int read = 0; read < 1100; ++read) {
      raft::Effects effects = cluster_.raft(leader).Read(raft::ReadId(trial_.Number() | 1 << 30));
      rounds += std::exchange(effects.send_now, {}).empty() ? 0 : 1;
      effects.reads.clear();
      if (!effects.empty()) cluster_.Handle(leader, std::move(effects));
    }
    trial_.Expect(rounds <= 1024, "a leader keeps ", rounds, " rounds of reads");
  }

  // Such an answer must commit nothing, confirm no read and grant no lease.
  void SendInvalidReply() {
    const uint64_t leader = cluster_.leader();
    if (leader == 0) return;
    raft::Raft& core = cluster_.raft(leader);
    const Index beyond = core.last_index() + 5;
    constexpr int64_t kLong = 1'000'000'000;
    const std::array<raft::MessageBody, 7> bodies = {
        raft::AppendReply{false, beyond, {}, {}},
        raft::AppendReply{true, beyond, {}, {}},
        raft::AppendReply{true, beyond, beyond + 1, {}},
        raft::HeartbeatReply{.read = UINT64_MAX},
        raft::HeartbeatReply{.stamp_ns = 0, .promise_ns = kLong},
        raft::HeartbeatReply{.stamp_ns = INT64_MAX / 2, .promise_ns = kLong},
        raft::HeartbeatReply{.stamp_ns = 1, .promise_ns = INT64_MAX}};
    const raft::MessageBody& body = trial_.OneOf(bodies);
    const auto before = std::pair(core.commit(), core.has_lease());
    for (const raft::PeerStatus& peer : core.Peers()) {
      raft::Effects effects = core.Step({peer.id, NodeId(leader), core.term(), body});
      trial_.Expect(effects.reads.empty(), "an invalid reply confirms a read");
      cluster_.Handle(leader, std::move(effects));
    }
    trial_.Expect(before == std::pair(core.commit(), core.has_lease()), "an invalid reply counts");
  }

  // Only a follower that has everything, and nothing to do, may fall silent.
  void AskToQuiesce(uint64_t id) {
    raft::Raft& core = cluster_.raft(id);
    if (core.role() != raft::Role::kFollower || core.leader() == NodeId(0)) return;
    const std::array ends = {core.last_index(), core.last_index(), core.last_index() + 1, Index(0)};
    // An abstaining follower would wait for the entry that does not exist.
    const Index end = core.hard_state().abstains ? Index(0) : trial_.OneOf(ends);
    const raft::Heartbeat heartbeat{Index(0), 0, end, 0, /*quiesce=*/true};
    for (int copy = 0; copy < 2; ++copy)
      cluster_.Handle(id, core.Step({core.leader(), NodeId(id), core.term(), heartbeat}));
    const bool is_idle = core.last_index() == end && core.commit() == end && !core.state_lost() &&
                         !core.hard_state().abstains && cluster_.node(id).writes.empty();
    trial_.Expect(is_idle || !core.quiesced(), "a busy follower falls silent");
    cluster_.Handle(id, core.Wake());
  }

  void LoseState(uint64_t id) {
    if (changes_members_ || id > victims_) return;
    lost_states_.insert(id);
    cluster_.node(id).flushed = {};
    cluster_.node(id).flushed.configuration = raft::testing::Voters(cluster_.ids());
    cluster_.Crash(id);
    cluster_.Restart(id);
  }

  void ProposeInvalidConfiguration(uint64_t id) {
    const std::vector<std::vector<uint64_t>> invalid = {{1, 1}, {0, 1}};
    raft::Configuration target = raft::testing::Voters({3});
    const uint64_t mistake = trial_.Below(4);
    if (mistake == 0) target.voters.clear();
    if (mistake == 1) target.voters = raft::testing::Nodes(trial_.OneOf(invalid));
    if (mistake == 2) target.learners = raft::testing::Nodes(trial_.OneOf(invalid));
    if (mistake == 3) target.learners = target.voters;
    trial_.Expect(cluster_.ProposeConfiguration(id, target).refusal != raft::ProposeRefusal::kNone,
                  "an invalid configuration is accepted");
  }

  void SendInvalidMessage(uint64_t id) {
    raft::Raft& core = cluster_.raft(id);
    if (core.role() != raft::Role::kFollower || core.leader() == NodeId(0)) return;
    const Index last = core.last_index();
    raft::Entry entry = raft::testing::MakeEntry(core.term().value(), last.value() + 1);
    raft::Message message{core.leader(), NodeId(id), core.term(), {}};
    const uint64_t mistake = trial_.Below(5);
    if (mistake == 0) ++entry.term;
    if (mistake == 1) entry.term = raft::Term(0);
    if (mistake == 2) ++message.to;
    if (mistake == 3) message.from = message.to;
    if (mistake == 4) entry.index = Index(0);
    message.body = raft::AppendRequest{last, core.TermAt(last), entry.index, {entry}};
    if (trial_.OneIn(2))
      message.body = raft::InstallSnapshot{{entry.index, entry.term, core.configuration()}};
    raft::Effects effects = core.Step(message);
    if (trial_.Expect(core.last_index() == last, "invalid message ", mistake, " changes the log"))
      cluster_.Handle(id, std::move(effects));
  }

  // As from the leader of another history.
  void CheckConflicts(uint64_t id) {
    const raft::Raft& core = cluster_.raft(id);
    const Index commit = core.commit();
    if (commit < core.first_index()) return;
    const raft::Term term = core.term() + 1;
    const auto conflicts = [&](raft::Term sent_in, const raft::MessageBody& body) {
      return raft::FindConflict(core, {NodeId(99), NodeId(id), sent_in, body}, Index(0))
          .has_value();
    };
    const raft::Entry entry = raft::testing::MakeEntry(term.value(), commit.value());
    trial_.Expect(
        conflicts(term, raft::AppendRequest{commit, term, commit, {}}) &&
            conflicts(term,
                      raft::AppendRequest{commit - 1, core.TermAt(commit - 1), commit, {entry}}) &&
            conflicts(term, raft::InstallSnapshot{{commit, term, {}}}),
        "a contradiction of a committed entry is missed");
    trial_.Expect(core.leader() == NodeId(0) || conflicts(core.term(), raft::Heartbeat()),
                  "a second leader is missed");
  }

  Trial& trial_;
  const uint64_t size_ = trial_.OneIn(2) ? 3 : 1 + trial_.Below(5);
  const uint64_t victims_ = trial_.OneIn(4) ? 0 : trial_.Below(size_);
  const bool changes_members_ = trial_.OneIn(2);
  Schedule schedule_{size_, trial_.Below(1000),
                     changes_members_ ? Schedule::Members::kChanging : Schedule::Members::kFixed};
  raft::testing::Cluster& cluster_ = schedule_.cluster();
  std::set<uint64_t> lost_states_;
  std::vector<raft::Message> old_messages_;
};

// A voter that cannot apply soon would be a slow leader, so it gives the others one timeout's lead.
void CheckFirstCampaign(Trial& trial) {
  raft::Options options;
  options.self = NodeId(1);
  options.election_ticks = 20;
  options.heartbeat_ticks = 2;
  options.unapplied_max = 2;
  options.random_seed = trial.Number();
  const raft::Configuration voters = raft::testing::Voters({1, 2, 3});
  const auto ticks_until_campaign = [&](uint64_t unapplied) {
    raft::Raft core(options, {{raft::Term(1), NodeId(0), Index(5)},
                              {Index(0), raft::Term(0), voters},
                              raft::testing::LogOfTerms({1, 1, 1, 1, 1}),
                              Index(5 - unapplied),
                              voters});
    uint64_t ticks = 0;
    for (; ticks < 100 && core.role() == raft::Role::kFollower; ++ticks)
      static_cast<void>(core.Tick());
    return ticks;
  };
  const uint64_t usual = ticks_until_campaign(0);
  trial.Expect(usual >= options.election_ticks && usual < uint64_t{2} * options.election_ticks,
               "a voter campaigns after ", usual, " ticks");
  const uint64_t unapplied = 1 + trial.Below(4);
  const uint64_t late = ticks_until_campaign(unapplied);
  trial.Expect(late == usual + (unapplied > options.unapplied_max ? options.election_ticks : 0),
               "a voter with ", unapplied, " unapplied entries campaigns after ", late,
               " ticks, and another after ", usual);
}

std::string RegistrationOf(uint64_t session, NodeId owner) {
  replica::Envelope envelope;
  envelope.kind = replica::EnvelopeKind::kRegister;
  envelope.session = SessionId(session);
  envelope.owner = owner;
  return replica::EncodeEnvelope(envelope);
}

// Entry N registers session N, which closes the last one of its owner. A replica has loaded some of
// them, applied further ones, and may be installing a snapshot beyond those.
void CheckLateRegistrations(Trial& trial, Fiber& fiber) {
  constexpr uint64_t kEntries = 6;
  const uint64_t applied = trial.Below(kEntries + 1);
  const uint64_t loaded = trial.Below(applied + 1);
  const uint64_t snapshot = trial.Below(kEntries + 1);
  std::vector<raft::Term> terms = {raft::Term(0)};
  std::vector<NodeId> owners = {NodeId(0)};
  std::map<NodeId, uint64_t> open;
  std::vector<raft::Entry> entries;
  store::MemoryStore store;
  const auto group = store.Group(GroupId(1));
  const auto rows = group->Begin();
  replica::ClientSessions writer;
  replica::ClientSessions sessions;
  for (uint64_t index = 1; index <= kEntries; ++index) {
    terms.push_back(terms.back() + (index == 1 || trial.OneIn(3) ? 1 : 0));
    const NodeId owner = owners.emplace_back(1 + trial.Below(2));
    open[owner] = index;
    if (index <= applied)
      (index <= loaded ? writer : sessions).Register(SessionId(index), owner, *rows);
    if (index == loaded) {
      writer.FinishBatch(*rows);
      trial.ExpectOk(sessions.Load(fiber, *rows), "loading sessions");
    }
    if (index > snapshot)
      entries.push_back(
          raft::testing::MakeEntry(terms.back().value(), index, RegistrationOf(index, owner)));
  }
  raft::Options options;
  options.self = NodeId(1);
  const raft::Configuration voters = raft::testing::Voters({1, 2, 3});
  const raft::Raft core(options, {{terms.back() + 1, NodeId(0), Index(std::max(applied, snapshot))},
                                  {Index(snapshot), terms[snapshot], voters},
                                  std::move(entries),
                                  Index(applied),
                                  voters});
  const auto is_refused = [&](uint64_t session, NodeId owner, raft::Term begun) {
    return replica::ReopensClosedSession(
        raft::testing::MakeProposal(RegistrationOf(session, owner)).payload, begun, sessions,
        terms[loaded], core);
  };
  for (uint64_t session = 1; session <= kEntries; ++session) {
    const bool is_closed = open[owners[session]] != session;
    const bool is_in_doubt = applied < snapshot && session <= snapshot;
    trial.Expect(is_refused(session, owners[session], terms[session]) == is_closed ||
                     (is_in_doubt && !is_closed),
                 is_closed ? "a closed session is opened again" : "an open session is refused");
  }
  const raft::Term unseen = terms[applied < snapshot ? snapshot : loaded] + 1;
  trial.Expect(!is_refused(kEntries + 1, NodeId(1), unseen), "a new session is refused");
}

}  // namespace

// Several short histories, because the safety checks take time in proportion to the log.
void TryRaftCores(Trial& trial) {
  for (uint64_t round = 1; round <= kCoreRounds; ++round) CoresTrial(trial).Run(round * kCoreSteps);
  Host(trial).RunProcess([&](Fiber& fiber, runtime::Environment&) {
    for (const uint64_t last = trial.step() + kCoreSteps; trial.NextStep(last);) {
      CheckFirstCampaign(trial);
      CheckLateRegistrations(trial, fiber);
    }
  });
}

}  // namespace lockstep::replication
