#include "sim/cluster/premises/group_premises.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "framework/base/checksum.h"
#include "framework/members/envelope.h"

namespace lockstep::sim {

BrokenPremise GroupPremises::OnStep(NodeId self, const CoreStep& step) {
  const raft::Raft& raft = step.raft;
  committed_ = std::max(committed_, raft.commit());
  for (const raft::Message& message : step.effects.send_now) {
    if (!std::holds_alternative<raft::HeartbeatReply>(message.body)) continue;
    terms_[message.term].confirmed_at[self] = moment_;
  }
  if (raft.role() == raft::Role::kLeader) {
    Leadership& term = terms_[raft.term()];
    term.leader = self;
    if (term.configuration != raft.configuration()) {
      term.configuration = raft.configuration();
      term.configured_at = moment_;
    }
  }
  return CheckConfiguration(raft);
}

BrokenPremise GroupPremises::CheckConfiguration(const raft::Raft& raft) const {
  const auto later = configurations_.upper_bound(std::max(raft.applied(), raft.snapshot().index));
  if (later == configurations_.begin()) return std::nullopt;
  const auto& [index, configuration] = *std::prev(later);
  if (configuration == raft.configuration()) return std::nullopt;
  return PremiseFails("configuration", "does not use its newest applied configuration, at index ",
                      index.value());
}

bool GroupPremises::OnApplied(const raft::Entry& entry) {
  if (entry.index <= applied_) return false;
  applied_ = entry.index;
  if (entry.kind == raft::EntryKind::kConfiguration)
    configurations_[applied_] = *entry.configuration;
  return true;
}

BrokenPremise GroupPremises::CheckSession(const raft::Entry& entry, std::string_view result) {
  if (entry.kind != raft::EntryKind::kCommand) return std::nullopt;
  const auto envelope = replica::DecodeEnvelope(*entry.payload);
  if (!envelope) return std::nullopt;
  const SessionId session = envelope->session;
  if (envelope->kind == replica::EnvelopeKind::kRegister) {
    const bool is_open = std::exchange(open_sessions_[envelope->owner], session) == session;
    if (registered_.insert(session).second || is_open) return std::nullopt;
    return PremiseFails("session", "reopens a closed session at index ", entry.index.value());
  }
  // Each leader adds its own view of the followers to a change of members.
  if (envelope->kind == replica::EnvelopeKind::kMembers) return std::nullopt;
  const auto has_changed = [&](auto& hashes, std::string_view bytes) {
    const uint64_t hash = base::Checksum64(bytes);
    return hashes.try_emplace({session, envelope->number}, hash).first->second != hash;
  };
  if (has_changed(command_hashes_, envelope->command)) {
    return PremiseFails("session", "applies index ", entry.index.value(),
                        ", whose sequence number belongs to another command");
  }
  // A retry has no result once the first one was acknowledged.
  if (result.empty() || !has_changed(result_hashes_, result)) return std::nullopt;
  return PremiseFails("retry", "gives the retry at index ", entry.index.value(),
                      " another result than the first attempt");
}

BrokenPremise GroupPremises::CheckStamp(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return std::nullopt;
  if (entry.timestamp_ns <= closed_) {
    return PremiseFails("closed timestamp", "applies a command at timestamp ", entry.timestamp_ns,
                        " after a read or write at ", closed_);
  }
  stamps_[entry.index] = closed_ = entry.timestamp_ns;
  return std::nullopt;
}

BrokenPremise GroupPremises::CheckFresh(const Begin& begin, raft::Index applied) {
  if (applied >= begin.committed) return std::nullopt;
  return PremiseFails("fresh read", "reads at index ", applied.value(), ", but index ",
                      begin.committed.value(), " was committed before the read began");
}

BrokenPremise GroupPremises::CheckClosed(int64_t stamp, raft::Index applied) {
  closed_ = std::max(closed_, stamp);
  const auto next = stamps_.upper_bound(applied);
  if (next == stamps_.end() || next->second > stamp) return std::nullopt;
  return PremiseFails("closed timestamp", "reads at timestamp ", stamp,
                      " before it has applied the command at ", next->second);
}

BrokenPremise GroupPremises::CheckConfirmed(const Begin& begin, NodeId asker, raft::Term term) {
  Leadership& led = terms_[term];
  // After a change it is unknown which configuration the leader counted by.
  if (led.configured_at >= begin.moment) return std::nullopt;
  const auto has_confirmed = [&](NodeId voter) {
    return voter == led.leader || voter == asker || led.confirmed_at[voter] >= begin.moment;
  };
  if (HoldsForQuorum(led.configuration, has_confirmed)) return std::nullopt;
  return PremiseFails("leader answer", "uses an answer from the leader of term ", term.value(),
                      ", which no quorum has confirmed since the question");
}

BrokenPremise GroupPremises::CheckDrawn(const Begin& begin, uint64_t first, uint64_t count) {
  if (first < begin.stamps_end) {
    return PremiseFails("timestamp oracle", "gets timestamp ", first, ", but ",
                        begin.stamps_end - 1, " was in use before it asked");
  }
  const auto later = drawn_.lower_bound(first + count);
  if (later != drawn_.begin() && std::prev(later)->second > first) {
    return PremiseFails("timestamp oracle", "gets timestamps from ", first,
                        " that another request has too");
  }
  drawn_[first] = first + count;
  return std::nullopt;
}

}  // namespace lockstep::sim
