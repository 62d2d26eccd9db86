#include "sim/cluster/premises/read_premises.h"

#include <algorithm>
#include <variant>

namespace lockstep::sim {

void ReadPremises::OnOpened(const raft::Raft& raft, const raft::Options& options) {
  self_ = options.self;
  drift_ppm_ = options.lease_drift_ppm;
  leadership_ = {};
  // With an empty disk it cannot know of a promise, so no leader may count one (NoteReceived).
  if (raft.term() == raft::Term(0)) promised_until_ns_ = 0;
}

BrokenPremise ReadPremises::OnStep(const CoreStep& step, const LogPremises& log, int64_t now_ns,
                                   bool knows_time) {
  const raft::Raft& raft = step.raft;
  now_ns_ = now_ns;
  const raft::Term led = raft.role() == raft::Role::kLeader ? raft.term() : raft::Term(0);
  if (led != leadership_.term) {
    leadership_ = {};
    leadership_.term = led;
  }
  if (led == raft::Term(0)) {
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

BrokenPremise ReadPremises::CheckAsVoter(const CoreStep& step, const raft::Message& message) {
  const auto* reply = std::get_if<raft::HeartbeatReply>(&message.body);
  if (reply != nullptr) {
    promised_until_ns_ = std::max(promised_until_ns_, now_ns_ + reply->promise_ns);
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
  const auto* reply = std::get_if<raft::ReadIndexReply>(&message.body);
  if (reply == nullptr || reply->rejected) return std::nullopt;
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
