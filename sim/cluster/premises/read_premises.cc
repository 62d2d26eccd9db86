#include "sim/cluster/premises/read_premises.h"

#include <algorithm>
#include <variant>

namespace lockstep::sim {

void ReadPremises::OnOpened(const raft::Raft& raft, const raft::Options& options) {
  self_ = options.self;
  drift_ppm_ = options.lease_drift_ppm;
  leadership_ = {};
  direct_reads_.clear();
  // With an empty disk it cannot know of a promise, so no leader may count one (NoteReceived).
  if (raft.term() == raft::Term(0)) {
    promised_until_ns_ = 0;
    highest_commit_ = raft::Index(0);
  }
}

BrokenPremise ReadPremises::OnStep(const CoreStep& step, const LogPremises& log, int64_t now_ns,
                                   bool knows_time) {
  const raft::Raft& raft = step.raft;
  now_ns_ = now_ns;
  if (!step.effects.committed.empty())
    highest_commit_ = std::max(highest_commit_, step.effects.committed.back().index);
  const raft::Term led = raft.role() == raft::Role::kLeader ? raft.term() : raft::Term(0);
  if (led != leadership_.term) {
    leadership_ = {};
    leadership_.term = led;
  }
  if (led == raft::Term(0)) {
    if (BrokenPremise broken = CheckDirectReads(step)) return broken;
    return step.CheckMessages([&](const auto& message) { return CheckAsVoter(step, message); });
  }
  NoteReceived(step, log);
  leadership_.now.commit = raft.commit();
  for (const raft::ReadReady& read : step.effects.reads) {
    if (BrokenPremise broken = CheckAnswer(raft, self_, read.id, read.index)) return broken;
  }
  if (knows_time && raft.has_lease() && !LeaseHolds(raft)) {
    return PremiseFails("lease", "holds a lease in term ", led.value(),
                        leadership_.has_transferred ? " after it asked another node to campaign"
                                                    : " without valid promises of a quorum");
  }
  return step.CheckMessages([&](const auto& message) { return CheckAsLeader(raft, message); });
}

void ReadPremises::NoteRead(NodeId from, raft::ReadId id) {
  if (leadership_.term != raft::Term(0)) leadership_.reads.try_emplace({from, id}, leadership_.now);
}

void ReadPremises::NoteReceived(const CoreStep& step, const LogPremises& log) {
  if (step.input == nullptr || step.input->term != leadership_.term) return;
  const NodeId from = step.input->from;
  if (const auto* request = step.received<raft::ReadIndexRequest>()) NoteRead(from, request->id);
  const auto* reply = step.received<raft::HeartbeatReply>();
  if (reply == nullptr) return;
  Follower& follower = leadership_.followers[from];
  follower.round = std::max(follower.round, reply->read);
  // Only an acknowledgement shows that the follower's disk is not empty.
  if (log.Acknowledged(from, leadership_.term) == raft::Index(0)) return;
  const int64_t margin_ns = reply->promise_ns * drift_ppm_ / 1'000'000;
  follower.promised_until_ns =
      std::max(follower.promised_until_ns, reply->stamp_ns + reply->promise_ns - margin_ns);
}

BrokenPremise ReadPremises::CheckDirectReads(const CoreStep& step) {
  const raft::Raft& raft = step.raft;
  const auto* reply = step.received<raft::ReadIndexReply>();
  if (reply != nullptr && (reply->rejected || step.input->term != raft.term())) reply = nullptr;
  if (reply != nullptr && reply->is_direct) {
    DirectRead& read = direct_reads_[reply->id];
    read.confirmed.insert(step.input->from);
    if (step.input->from == raft.leader() && read.index == raft::Index(0))
      read.index = reply->index;
  }
  for (const raft::ReadReady& ready : step.effects.reads) {
    const DirectRead read = direct_reads_[ready.id];
    direct_reads_.erase(ready.id);
    if (reply != nullptr && !reply->is_direct && reply->id == ready.id) continue;
    // A leader may finish its own reads in the step in which it leaves.
    if (raft.leader() == NodeId(0)) continue;
    const auto has_confirmed = [&](NodeId voter) {
      return voter == self_ || read.confirmed.contains(voter);
    };
    if (read.index == raft::Index(0) || ready.index < read.index ||
        !HoldsForQuorum(raft.configuration(), has_confirmed)) {
      return PremiseFails(
          "read index", "finishes a direct read without the leader's index and a quorum's replies");
    }
  }
  return std::nullopt;
}

BrokenPremise ReadPremises::CheckDirectAnswer(const raft::Raft& raft, raft::Index index) const {
  raft::Index needed = raft.commit();
  for (const auto& [follower, offer] : leadership_.now.offers) needed = std::max(needed, offer);
  if (index >= needed && raft.TermAt(raft.commit()) == raft.term()) return std::nullopt;
  return PremiseFails("read index", "answers a direct read with index ", index.value(),
                      ", but another node may have committed more");
}

BrokenPremise ReadPremises::CheckAsVoter(const CoreStep& step, const raft::Message& message) {
  const auto* reply = std::get_if<raft::HeartbeatReply>(&message.body);
  if (reply != nullptr) {
    promised_until_ns_ = std::max(promised_until_ns_, now_ns_ + reply->promise_ns);
    if (reply->commit_ceiling != raft::Index(0) &&
        reply->commit_ceiling < std::min(highest_commit_, step.raft.last_index())) {
      return PremiseFails("read index", "reports commit ceiling ", reply->commit_ceiling.value(),
                          ", but has applied index ", highest_commit_.value());
    }
    // A follower that wakes its group sends an empty reply unasked.
    const auto* received = step.received<raft::Heartbeat>();
    const raft::Heartbeat beat = received != nullptr ? *received : raft::Heartbeat();
    if (reply->read <= beat.read && reply->stamp_ns <= beat.stamp_ns) return std::nullopt;
    return PremiseFails("read index", "confirms a heartbeat that it has not received");
  }
  const auto* vote = std::get_if<raft::VoteReply>(&message.body);
  const auto* ballot = vote != nullptr && vote->granted
                           ? step.received<raft::VoteRequest>()
                           : std::get_if<raft::VoteRequest>(&message.body);
  if (ballot == nullptr || ballot->leader_transfer || now_ns_ >= promised_until_ns_)
    return std::nullopt;
  return PremiseFails("lease", "takes part in an election ", promised_until_ns_ - now_ns_,
                      " ns before its promise to the leader expires");
}

BrokenPremise ReadPremises::CheckAsLeader(const raft::Raft& raft, const raft::Message& message) {
  leadership_.has_transferred |= std::holds_alternative<raft::TimeoutNow>(message.body);
  if (const auto* beat = std::get_if<raft::Heartbeat>(&message.body)) {
    leadership_.now.round = std::max(leadership_.now.round, beat->read);
    if (beat->stamp_ns > now_ns_) return PremiseFails("lease", "dates a heartbeat in the future");
  }
  if (const auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
    raft::Index& offer = leadership_.now.offers[message.to];
    offer = std::max(offer, append->commit_offer);
  }
  const auto* reply = std::get_if<raft::ReadIndexReply>(&message.body);
  if (reply == nullptr || reply->rejected) return std::nullopt;
  if (reply->is_direct) {
    return CheckDirectAnswer(raft, reply->index);
  }
  return CheckAnswer(raft, message.to, reply->id, reply->index);
}

BrokenPremise ReadPremises::CheckAnswer(const raft::Raft& raft, NodeId to, raft::ReadId id,
                                        raft::Index index) {
  const auto asked = leadership_.reads.extract({to, id});
  if (asked.empty()) return std::nullopt;  // the second answer to a duplicated request
  const auto fails = [&](const char* why) {
    return PremiseFails("read index", "gives out read index ", index.value(), why);
  };
  if (index >= raft.snapshot().index && raft.TermAt(index) != raft.term()) {
    return fails(raft.term() == raft::Term(1)
                     ? " before its first commit"
                     : ", which may lag behind the commits of earlier terms");
  }
  if (index < asked.mapped().commit) return fails(", although it had committed more when asked");
  const auto has_confirmed = [&](NodeId voter) {
    return voter == self_ || leadership_.followers[voter].round > asked.mapped().round;
  };
  // For a follower that has replied, CheckAsVoter judges the commit ceiling.
  for (const auto& [follower, offer] : asked.mapped().offers) {
    if (index < offer && !has_confirmed(follower))
      return fails(", below an offer to a follower that has not replied");
  }
  if (HoldsForQuorum(raft.configuration(), has_confirmed) || LeaseHolds(raft)) return std::nullopt;
  return fails(" with neither a lease nor a quorum's answers to a later heartbeat");
}

bool ReadPremises::LeaseHolds(const raft::Raft& raft) {
  const auto has_promised = [&](NodeId voter) {
    return voter == self_ || now_ns_ < leadership_.followers[voter].promised_until_ns;
  };
  return !leadership_.has_transferred && HoldsForQuorum(raft.configuration(), has_promised);
}

}  // namespace lockstep::sim
