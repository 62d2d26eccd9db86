#include "sim/cluster/premises/log_premises.h"

#include <algorithm>
#include <variant>

namespace lockstep::sim {
namespace {

// Compacted entries are committed, so they match every later leader's.
bool LogHolds(const raft::Raft& raft, raft::Index index, raft::Term term) {
  return index < raft.snapshot().index ||
         (index <= raft.last_index() && raft.TermAt(index) == term);
}

// [Raft 5.4.1]
BrokenPremise CheckBallot(const CoreStep& step, const raft::Message& message) {
  constexpr char kOracle[] = "election restriction";
  const auto* own = std::get_if<raft::VoteRequest>(&message.body);
  const auto* reply = std::get_if<raft::VoteReply>(&message.body);
  if (own == nullptr && (reply == nullptr || !reply->granted)) return std::nullopt;
  if (step.raft.hard_state().abstains) {
    return PremiseFails(kOracle, "takes part in an election although its log has lost entries");
  }
  const auto* request = own != nullptr ? own : step.received<raft::VoteRequest>();
  if (request == nullptr) return PremiseFails(kOracle, "grants a vote without a request");
  const std::pair end(step.raft.TermAt(step.raft.last_index()), step.raft.last_index());
  const std::pair claimed(request->last_term, request->last_index);
  if (own != nullptr ? claimed <= end : claimed >= end) return std::nullopt;
  return PremiseFails(kOracle, own != nullptr ? "campaigns with" : "votes for",
                      " a log that ends at index ", claimed.second.value(), " of term ",
                      claimed.first.value(), ", but its own ends at index ", end.second.value(),
                      " of term ", end.first.value());
}

// [Raft 5.3]
BrokenPremise CheckAcceptance(const CoreStep& step, const raft::Message& message) {
  const auto* append = step.received<raft::AppendRequest>();
  const auto* reply = std::get_if<raft::AppendReply>(&message.body);
  if (append == nullptr || reply == nullptr || reply->rejected) return std::nullopt;
  const auto is_held = [&](const raft::Entry& entry) {
    return LogHolds(step.raft, entry.index, entry.term);
  };
  const raft::Index compared = append->prev_index + append->entries.size();
  if (LogHolds(step.raft, append->prev_index, append->prev_term) &&
      std::ranges::all_of(append->entries, is_held) &&
      reply->index <= std::max(compared, step.raft.commit())) {
    return std::nullopt;
  }
  return PremiseFails("append check", "acknowledges index ", reply->index.value(),
                      ", but the append does not show that its log matches the leader's that far");
}

// How far the append proves the receiver's log to match the leader's.
raft::Index ProvenMatch(const raft::Raft& raft, const raft::AppendRequest& append) {
  const raft::Index last = append.prev_index + append.entries.size();
  const raft::Term term = append.entries.empty() ? append.prev_term : append.entries.back().term;
  return LogHolds(raft, last, term) ? last : raft::Index(0);
}

// How far the step's message proves the receiver's own log to be committed.
raft::Index ProvenCommit(const CoreStep& step) {
  const auto if_held = [&](raft::Index index, raft::Term term) {
    return LogHolds(step.raft, index, term) ? index : raft::Index(0);
  };
  if (const auto* append = step.received<raft::AppendRequest>()) {
    return std::min(append->commit, ProvenMatch(step.raft, *append));
  }
  if (const auto* beat = step.received<raft::Heartbeat>()) {
    // It relies on earlier acknowledgements, which a repaired log no longer backs.
    return step.raft.hard_state().abstains ? raft::Index(0) : beat->commit;
  }
  if (const auto* install = step.received<raft::InstallSnapshot>()) {
    return if_held(install->meta.index, install->meta.term);
  }
  if (const auto* request = step.received<raft::VoteRequest>()) {
    return if_held(request->commit, request->commit_term);
  }
  const auto* vote = step.received<raft::VoteReply>();
  return vote != nullptr ? if_held(vote->commit, vote->commit_term) : raft::Index(0);
}

}  // namespace

BrokenPremise LogPremises::OnStep(const CoreStep& step) {
  if (const auto* reply = step.received<raft::AppendReply>();
      reply != nullptr && !reply->rejected) {
    auto& known = acknowledged_[step.input->from];
    known = std::max(known, std::pair(step.input->term, reply->index));
  }
  NoteWrite(step);
  if (const auto* append = step.received<raft::AppendRequest>()) {
    const raft::Index offer = std::min(append->commit_offer, ProvenMatch(step.raft, *append));
    offer_ = std::max(offer_, std::pair(step.input->term, offer));
  }
  if (std::exchange(commit_, step.raft.commit()) < step.raft.commit()) {
    if (BrokenPremise broken = CheckCommit(step)) return broken;
  }
  return step.CheckMessages([&](const raft::Message& message) {
    if (BrokenPremise broken = CheckBallot(step, message)) return broken;
    if (BrokenPremise broken = CheckAcceptance(step, message)) return broken;
    if (BrokenPremise broken = CheckOffer(step.raft, message)) return broken;
    return CheckHeartbeat(message);
  });
}

void LogPremises::NoteWrite(const CoreStep& step) {
  if (!step.effects.persist) return;
  const raft::Persist& write = *step.effects.persist;
  const raft::Index kept = step.raft.last_index() - write.entries.size();
  durable_ = std::min(durable_, kept);
  for (auto& [id, last] : writes_) last = std::min(last, kept);
  writes_[write.id] = step.raft.last_index();
}

void LogPremises::OnDurable(raft::WriteId id) {
  for (; !writes_.empty() && writes_.begin()->first <= id; writes_.erase(writes_.begin())) {
    durable_ = writes_.begin()->second;
  }
}

BrokenPremise LogPremises::CheckOffer(const raft::Raft& raft, const raft::Message& message) const {
  const auto* append = std::get_if<raft::AppendRequest>(&message.body);
  if (append == nullptr || append->commit_offer <= raft.commit()) return std::nullopt;
  const raft::Index offer = append->commit_offer;
  const auto fails = [&](const char* why) {
    return PremiseFails("commit offer", "offers index ", offer.value(), " to node ",
                        message.to.value(), why);
  };
  if (offer > durable_) return fails(" before its own copy is durable");
  if (raft.TermAt(raft.commit()) != raft.term())
    return fails(" before the first commit of its term");
  for (raft::Index index = raft.applied() + 1; index <= offer; ++index) {
    if (raft.EntryAt(index).kind == raft::EntryKind::kConfiguration)
      return fails(" while the members change");
  }
  const auto has_it = [&](NodeId voter) { return voter == self_ || voter == message.to; };
  if (!HoldsForQuorum(raft.configuration(), has_it)) return fails(", but the two are not a quorum");
  return std::nullopt;
}

raft::Index LogPremises::Acknowledged(NodeId follower, raft::Term term) const {
  const auto known = acknowledged_.find(follower);
  if (known == acknowledged_.end() || known->second.first != term) return raft::Index(0);
  return known->second.second;
}

BrokenPremise LogPremises::CheckCommit(const CoreStep& step) const {
  const auto has_it = [&](NodeId voter) {
    return voter == self_ || Acknowledged(voter, step.raft.term()) >= commit_;
  };
  const bool leads = step.raft.role() == raft::Role::kLeader;
  if (!leads && offer_.first == step.raft.term() && commit_ <= std::min(offer_.second, durable_)) {
    return std::nullopt;
  }
  if (leads ? HoldsForQuorum(step.raft.configuration(), has_it) : commit_ <= ProvenCommit(step)) {
    return std::nullopt;
  }
  return PremiseFails("commit evidence", "commits index ", commit_.value(),
                      leads ? ", which no quorum has acknowledged in its term"
                            : " without proof that its own entry there is the committed one");
}

BrokenPremise LogPremises::CheckHeartbeat(const raft::Message& message) const {
  const auto* beat = std::get_if<raft::Heartbeat>(&message.body);
  if (beat == nullptr || beat->commit <= Acknowledged(message.to, message.term))
    return std::nullopt;
  return PremiseFails("commit evidence", "sends commit index ", beat->commit.value(),
                      " in a heartbeat to node ", message.to.value(),
                      ", which has not acknowledged it");
}

}  // namespace lockstep::sim
