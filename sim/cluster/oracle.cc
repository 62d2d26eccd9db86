#include "sim/cluster/oracle.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <variant>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "framework/base/marks.h"
#include "framework/members/envelope.h"
#include "framework/raft/configuration.h"
#include "framework/replica/keyed_results.h"
#include "sim/cluster/command_journal.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/premises/replica_premises.h"
#include "sim/wrong_event.h"

namespace lockstep::sim {

class Oracle::NodeObserver final : public replica::ReplicaObserver,
                                   public replica::PremiseObservers {
 public:
  NodeObserver(Oracle& oracle, NodeId node) : oracle_(oracle), node_(node) {}

  ReplicaPremises* ForGroup(GroupId group) override {
    const auto report = [this, group](BrokenPremise broken) {
      if (!broken) return;
      oracle_.Report(checkers::Violation{broken->oracle,
                                         absl::StrCat("node ", node_.value(), " ", broken->verdict),
                                         Where(group)});
    };
    return &premises_.try_emplace(group, *oracle_.premises_, group, report).first->second;
  }

  void OnIds(GroupId group, const replica::ReplicaIds& ids) override {
    oracle_.ids_[group] = ids;
    if (Self(group) == node_) return;
    oracle_.names_[absl::StrCat(Self(group).value())] =
        absl::StrCat(node_.value(), " (replica ", absl::Hex(Self(group).value()), ")");
  }

  void OnStarted(GroupId group, const raft::Raft& raft) override {
    State& state = groups_[group];
    state = {};
    state.core = &raft;
    state.commit = raft.commit();
    state.applied = raft.applied();
    state.configuration = raft.configuration();
    CheckDepartures(group, raft);
    const checkers::CoreView view(raft);
    oracle_.Report(oracle_.safety_[group].Started(Self(group), view, raft.applied()));
    oracle_.Report(oracle_.ledger_.OnRecovered(Self(group), group, LogOf(raft)));
  }

  void OnStep(GroupId group, const raft::Raft& raft, const raft::Effects& effects) override {
    raft.CheckInvariants();
    State& state = groups_[group];
    if (effects.persist) {
      state.writes.push_back(*effects.persist);
      oracle_.ledger_.OnWriting(Self(group), group, *effects.persist);
    }
    CheckConfiguration(group, raft, effects, state);
    const checkers::CoreView view(raft);
    oracle_.Report(oracle_.safety_[group].Stepped(Self(group), view));
    if (raft.role() == raft::Role::kLeader && state.led != raft.term()) {
      state.led = raft.term();
      auto& newest = oracle_.newest_leader_[group];
      newest = std::max(newest, std::pair(raft.term(), node_));
      state.rounds_unheard = 0;
      oracle_.CheckElected(Self(group), group, raft);
    }
    CheckHeard(group, raft, effects, state);
    const bool knows_time = !std::exchange(state.is_told_durable, false);
    if (knows_time && AsksForPromises(effects)) {
      oracle_.CheckLease(node_, group, raft);
    }
    if (oracle_.on_snapshot_) {
      for (const NodeId to : effects.send_snapshot_to) {
        oracle_.on_snapshot_(node_, oracle_.ids_[group].NodeOf(to));
      }
    }
    if (raft.commit() > state.commit) {
      state.commit = raft.commit();
      if (raft.role() == raft::Role::kLeader) {
        oracle_.Report(oracle_.ledger_.OnCommitted(group, raft.configuration(), raft.commit(),
                                                   raft.TermAt(raft.commit())));
      }
    }
    ForGroup(group)->OnStep(raft, effects, knows_time);
  }

  void OnDurable(GroupId group, raft::WriteId id) override {
    groups_[group].is_told_durable = true;
    ForGroup(group)->OnDurable(id);
    std::deque<raft::Persist>& writes = groups_[group].writes;
    while (!writes.empty() && writes.front().id <= id) {
      oracle_.ledger_.OnDurable(Self(group), group, writes.front());
      writes.pop_front();
    }
  }

  void OnSend(GroupId group, const raft::Message& message) override {
    const auto* vote = std::get_if<raft::VoteReply>(&message.body);
    if (vote != nullptr && vote->granted && !vote->pre_vote) {
      oracle_.votes_[{group, message.term, message.to}].insert(message.from);
    }
    CheckReadId(group, message);
    CheckCommitNotice(group, message);
    oracle_.Report(oracle_.safety_[group].Sent(message));
    oracle_.Report(oracle_.ledger_.OnSent(group, message));
    oracle_.TellSent(group, message);
  }

  void OnReceive(GroupId group, const raft::Message& message) override {
    State& state = groups_[group];
    state.rounds_unheard = 0;
    ForGroup(group)->OnReceive(message);
    const auto* reply = std::get_if<raft::AppendReply>(&message.body);
    if (reply != nullptr && !reply->rejected) {
      auto& known = state.acknowledged[message.from];
      known = std::max(known, std::pair(message.term, reply->index));
    }
    if (state.core != nullptr)
      oracle_.pairs_.Count(state.core->role(), state.core->term(), message);
  }

  void OnApplied(GroupId group, const raft::Entry& entry, std::string_view result) override {
    ++oracle_.applied_count_;
    oracle_.Report(oracle_.safety_[group].Applied(Self(group), entry));
    oracle_.CheckAnswer(node_, group, entry, result);
    ForGroup(group)->OnApplied(entry,
                               oracle_.journal_->has_refusals() ? std::string_view() : result);
  }

  void OnEntryDigest(GroupId group, raft::Index index, const replica::EntryDigest& digest,
                     absl::FunctionRef<std::string()> describe) override {
    auto violation = oracle_.journal_->Add(node_, group, index.value(), digest, describe);
    if (oracle_.expects_equal_writes_) oracle_.Report(violation);
    if (!oracle_.differing_write_) oracle_.differing_write_ = std::move(violation);
  }

  void OnDivergenceAlarm(GroupId group, std::string_view message) override {
    oracle_.Report(checkers::Violation{"divergence alarm", std::string(message), Where(group)});
  }

  void OnApplyThrew(GroupId group, std::string_view message) override {
    oracle_.Report(checkers::Violation{"exception", std::string(message), Where(group)});
  }

  void OnDiscarded(GroupId group, const raft::Raft& raft) override {
    marks::Reach(marks::Mark{"replica.discarded"});
    const raft::Index stored = std::exchange(groups_[group].applied, raft.applied());
    // As at a restart, the entries of a batch that was not stored may be applied again.
    if (stored > raft::Index(0)) oracle_.safety_[group].Discarded(Self(group), stored);
    ForGroup(group)->OnDiscarded(raft);
  }

  void OnInstalled(GroupId group, const raft::SnapshotMeta& meta) override {
    oracle_.Report(oracle_.safety_[group].Installed(Self(group), meta));
  }

 private:
  struct State {
    const raft::Raft* core = nullptr;  // valid only during a call from its replica
    std::deque<raft::Persist> writes;  // started and not yet durable
    raft::Index commit;
    raft::Term led;  // the last term that it led
    uint64_t rounds_unheard = 0;
    uint64_t read_round = 0;  // of its last heartbeat
    // The next step is Raft::Persisted, which is not told the time. After a pause it has an old
    // one.
    bool is_told_durable = false;
    raft::Index applied;
    raft::Configuration configuration;
    std::map<NodeId, std::pair<raft::Term, raft::Index>> acknowledged;  // the most, by follower
  };

  std::string Where(GroupId group) const {
    return absl::StrCat("group ", group.value(), ", node ", node_.value());
  }

  replica::ReplicaId Self(GroupId group) const { return oracle_.ids_[group].ReplicaAt(node_); }

  void CheckDepartures(GroupId group, const raft::Raft& raft) {
    const BrokenPremise broken =
        oracle_.premises_->UnlessStale(oracle_.premises_->departures.OnConfiguration(
            group, raft.applied(), oracle_.ids_[group].NodesOf(raft.configuration())));
    if (!broken) return;
    oracle_.Report({{broken->oracle, "a group " + broken->verdict, Where(group)}});
  }

  // A configuration is in force when its entry is applied, or with a snapshot; and nobody is made a
  // voter who has not caught up.
  void CheckConfiguration(GroupId group, const raft::Raft& raft, const raft::Effects& effects,
                          State& state) {
    const auto where = [&] {
      return absl::StrCat("group ", group.value(), ", node ", node_.value());
    };
    if (raft.configuration() != state.configuration) {
      if (raft.applied() == state.applied && !effects.install_snapshot) {
        oracle_.Report(checkers::Violation{
            "configuration",
            absl::StrCat("node ", node_.value(), " goes by another configuration and has applied ",
                         "nothing since index ", state.applied.value()),
            where()});
      }
      state.configuration = raft.configuration();
      CheckDepartures(group, raft);
    }
    state.applied = raft.applied();
    if (raft.role() != raft::Role::kLeader || !effects.persist) return;
    for (const raft::Entry& entry : effects.persist->entries) {
      if (entry.kind != raft::EntryKind::kConfiguration || entry.term != raft.term()) continue;
      CheckOneAtATime(group, raft, entry.index);
      for (const NodeId voter : entry.configuration->voters) {
        if (raft::IsVoter(state.configuration, voter)) continue;
        for (const raft::PeerStatus& peer : raft.Peers()) {
          // (The entry that makes it a voter is the last one.)
          const uint64_t missing = entry.index - 1 - std::min(peer.match, entry.index - 1);
          const bool is_near =
              missing <= entry.index.value() / 10 && missing <= oracle_.missing_max_;
          if (peer.id != voter || is_near) continue;
          oracle_.Report(checkers::Violation{
              "promotion",
              absl::StrCat("node ", voter.value(), " is made a voter and holds ",
                           peer.match.value(), " of ", raft.last_index().value(), " entries"),
              where()});
        }
      }
    }
  }

  // An answer carries only the id, and may outlive the process that asked. The stale read that an
  // equal id allows needs a restart within one round, which hardly any seed has.
  void CheckReadId(GroupId group, const raft::Message& message) {
    const auto* request = std::get_if<raft::ReadIndexRequest>(&message.body);
    if (request == nullptr) return;
    // One read may ask each voter directly, and then the leader for a round.
    const NodeId asked = request->is_direct ? message.to : NodeId(0);
    if (read_ids_.insert({group, message.term, request->id, asked}).second) return;
    oracle_.Report(checkers::Violation{
        "read id",
        absl::StrCat("node ", node_.value(), " asks the leader of term ", message.term.value(),
                     " for a read index under an id that it has used before"),
        absl::StrCat("group ", group.value(), ", node ", node_.value())});
  }

  // A leader that waives an answer which it still needs waits for ever, but only in a group that
  // nobody writes to again. Hardly any seed has that.
  void CheckCommitNotice(GroupId group, const raft::Message& message) {
    const auto* append = std::get_if<raft::AppendRequest>(&message.body);
    if (append == nullptr || !append->is_commit_notice) return;
    const raft::Index last = append->prev_index + append->entries.size();
    // An offer follows the appends whose answers the leader needs.
    if (append->entries.empty() && last > raft::Index(0) && append->commit_offer == last) return;
    if (groups_[group].acknowledged[message.to] >= std::pair(message.term, last)) return;
    oracle_.Report(checkers::Violation{
        "commit notice",
        absl::StrCat("node ", node_.value(), " wants no answer from node ", message.to.value(),
                     ", which has not acknowledged index ", last.value()),
        absl::StrCat("group ", group.value(), ", node ", node_.value())});
  }

  // Counts rounds and not time, so that it does not matter how this node's clock goes.
  void CheckHeard(GroupId group, const raft::Raft& raft, const raft::Effects& effects,
                  State& state) {
    const bool needs_others = raft.configuration().voters.size() > 1;
    if (raft.role() != raft::Role::kLeader || !needs_others) return;
    bool is_round = false;
    for (const raft::Message& message : effects.send_now) {
      const auto* beat = std::get_if<raft::Heartbeat>(&message.body);
      if (beat == nullptr) continue;
      // A new read sends heartbeats at any time.
      is_round = std::exchange(state.read_round, beat->read) >= beat->read;
      break;
    }
    if (!is_round || ++state.rounds_unheard <= oracle_.rounds_unheard_max_) return;
    oracle_.Report(
        checkers::Violation{"check quorum",
                            absl::StrCat("node ", node_.value(), " has sent ", state.rounds_unheard,
                                         " rounds of heartbeats in term ", raft.term().value(),
                                         ", has heard nobody, and leads"),
                            absl::StrCat("group ", group.value(), ", node ", node_.value())});
  }

  static bool AsksForPromises(const raft::Effects& effects) {
    return std::any_of(effects.send_now.begin(), effects.send_now.end(), [](const auto& message) {
      const auto* heartbeat = std::get_if<raft::Heartbeat>(&message.body);
      return heartbeat != nullptr && heartbeat->stamp_ns > 0;
    });
  }

  // [Raft 6] A leader proposes no configuration before it has applied the one before.
  void CheckOneAtATime(GroupId group, const raft::Raft& raft, raft::Index proposed) {
    for (raft::Index i = std::max(raft.applied() + 1, raft.first_index()); i < proposed; ++i) {
      if (raft.EntryAt(i).kind != raft::EntryKind::kConfiguration) continue;
      oracle_.Report(checkers::Violation{
          "configuration",
          absl::StrCat("node ", node_.value(), " proposes a configuration at index ",
                       proposed.value(), ", and has not applied that of index ", i.value()),
          absl::StrCat("group ", group.value(), ", node ", node_.value())});
    }
  }

  static checkers::RecoveredState LogOf(const raft::Raft& raft) {
    checkers::RecoveredState log{raft.hard_state(), raft.snapshot(), {}};
    for (raft::Index i = raft.first_index(); i <= raft.last_index(); ++i) {
      log.entries.push_back(raft.EntryAt(i));
    }
    return log;
  }

  Oracle& oracle_;
  NodeId node_;
  std::map<GroupId, State> groups_;
  std::map<GroupId, ReplicaPremises> premises_;
  std::set<std::tuple<GroupId, raft::Term, raft::ReadId, NodeId>> read_ids_;  // of all processes
};

Oracle::Oracle(checkers::DurableImage& image, uint64_t image_period)
    : image_(image),
      ledger_(*this, image_period),
      journal_(std::make_unique<CommandJournal>()),
      premises_(std::make_unique<ClusterPremises>()) {}

Oracle::~Oracle() = default;

replica::ReplicaObserver& Oracle::ObserverOf(NodeId node) {
  std::unique_ptr<NodeObserver>& observer = observers_[node];
  if (!observer) observer = std::make_unique<NodeObserver>(*this, node);
  return *observer;
}

void Oracle::ExpectLeases() { premises_->clocks_keep_bound = true; }

void Oracle::CheckImage(NodeId node, GroupId group) {
  Report(ledger_.OnPowerLost(ids_[group].ReplicaAt(node), group));
}

void Oracle::Report(std::optional<checkers::Violation> violation) {
  if (violation_ || !violation) return;
  absl::StrReplaceAll(names_, &violation->verdict);
  absl::StrReplaceAll(names_, &violation->where);
  violation_ = std::move(violation);
  NoteWrongEvent();
}

void Oracle::TellSent(GroupId group, const raft::Message& message) {
  if (!on_send_) return;
  const replica::ReplicaIds& ids = ids_[group];
  if (ids.are_node_ids()) return on_send_(group, message);
  on_send_(group, {ids.NodeOf(message.from), ids.NodeOf(message.to), message.term, message.body});
}

void Oracle::CheckElected(NodeId node, GroupId group, const raft::Raft& raft) {
  const std::set<NodeId>& granted = votes_[{group, raft.term(), node}];
  for (const auto* voters : {&raft.configuration().voters, &raft.configuration().outgoing}) {
    size_t votes = 0;
    for (const NodeId voter : *voters) votes += voter == node || granted.contains(voter) ? 1 : 0;
    if (voters->empty() || votes * 2 > voters->size()) continue;
    Report(checkers::Violation{
        "election safety",
        absl::StrCat("node ", node.value(), " leads term ", raft.term().value(), ", in which ",
                     votes, " of ", voters->size(), " voters voted for it"),
        absl::StrCat("group ", group.value(), ", term ", raft.term().value())});
  }
}

void Oracle::CheckLease(NodeId node, GroupId group, const raft::Raft& raft) {
  if (raft.role() != raft::Role::kLeader) return;
  const auto& [term, leader] = newest_leader_[group];
  if (raft.term() >= term || !raft.has_lease()) return;
  if (Exempts(!premises_->clocks_keep_bound, {"exemption.drift_beyond_lease"})) return;
  Report(checkers::Violation{
      "lease",
      absl::StrCat("node ", node.value(),
                   " holds a lease although somebody else was elected: term ", raft.term().value(),
                   ", and node ", leader.value(), " leads term ", term.value()),
      absl::StrCat("group ", group.value(), ", node ", node.value())});
}

void Oracle::TellCommand(GroupId group, const raft::Entry& entry, std::string_view result) const {
  if (!on_command_ || entry.kind != raft::EntryKind::kCommand) return;
  const auto envelope = replica::DecodeEnvelope(*entry.payload);
  if (envelope && envelope->kind == replica::EnvelopeKind::kCommand) {
    on_command_(group, envelope->command, result);
  } else if (envelope && envelope->kind == replica::EnvelopeKind::kKeyed) {
    const auto command = replica::MachineCommand(envelope->kind, envelope->command);
    const auto executed = replica::ResultIfExecuted(result);
    if (command && executed) on_command_(group, *command, *executed);
  }
}

void Oracle::CheckAnswer(NodeId node, GroupId group, const raft::Entry& entry,
                         std::string_view result) {
  const raft::Index index = entry.index;
  const auto [it, is_first] =
      answers_.try_emplace({group, index}, Answer{std::string(result), node});
  if (is_first) TellCommand(group, entry, result);
  if (is_first || it->second.result == result) return;
  if (Exempts(journal_->MayDifferInResult(group, index.value()),
              {"exemption.refusal_worded_differently"}))
    return;
  const std::string command = journal_->CommandAt(group, index.value());
  const auto show = [](std::string_view bytes) {
    return absl::StrCat("'", absl::CHexEscape(absl::string_view(bytes.data(), bytes.size())), "'");
  };
  Report(checkers::Violation{
      "deterministic apply",
      absl::StrCat("node ", it->second.first.value(), " and node ", node.value(),
                   " applied the same entry with different results: ", show(it->second.result),
                   " and ", show(result), command.empty() ? "" : "; ", command),
      absl::StrCat("group ", group.value(), ", index ", index.value())});
}

}  // namespace lockstep::sim
