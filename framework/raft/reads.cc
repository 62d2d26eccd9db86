// Linearizable reads, at the leader and through it [Raft 8, thesis 6.4].
#include <algorithm>
#include <utility>
#include <variant>

#include "framework/base/check.h"
#include "framework/raft/configuration.h"
#include "framework/raft/core.h"
#include "framework/raft/marks.h"
#include "framework/raft/mutants.h"

namespace lockstep::raft {
namespace {

// Followers ask again and again while a round waits for an offer that cannot commit.
constexpr size_t kLeaderRoundsMax = 1024;

}  // namespace

void Raft::Core::Read(ReadId id) {
  Wake();
  if (auto* leader = std::get_if<Leader>(&role_)) {
    AddRead(*leader, ReadIndexQueue::Read{id, options_.self});
    return;
  }
  auto* follower = std::get_if<Follower>(&role_);
  if (follower == nullptr || follower->leader == NodeId(0)) {
    effects_.reads_failed.push_back(id);
    return;
  }
  follower->reads.push_back(ForwardedRead{id});
  if (!StartDirectRead(*follower, id)) SendNow(follower->leader, ReadIndexRequest{id});
}

// ---- leader

void Raft::Core::OnReadIndexRequest(Leader& leader, const Envelope& envelope,
                                    ReadIndexRequest& request) {
  if (request.is_direct && AnswerDirectRead(leader, envelope.from, request.id)) return;
  AddRead(leader, ReadIndexQueue::Read{request.id, envelope.from});
}

void Raft::Core::AddRead(Leader& leader, ReadIndexQueue::Read read) {
  // Planted bug: believing to lead is not leading.
  if (mutant::Enabled(mutant::kM04ReadWithoutQuorum)) {
    AnswerRead(read, log_.commit());
    return;
  }
  if (LeaseHolds(leader)) {
    marks::Reach(kMarkReadByLease);
    AnswerRead(read, log_.commit());
    return;
  }
  if (leader.reads.rounds() >= kLeaderRoundsMax) return FailRead(read);
  leader.reads.Add(read);
  AdvanceReads(leader);
}

void Raft::Core::AdvanceReads(Leader& leader) {
  // [thesis 6.4, step 1] Before an entry of the own term is committed, the commit index may lag
  // behind what earlier leaders acknowledged.
  const bool knows_commit =
      log_.commit() >= leader.noop || mutant::Enabled(mutant::kM02ReadBeforeOwnTermCommit);
  marks::Sometimes(leader.reads.has_waiting() && !knows_commit, kMarkReadWaitsForTerm);
  if (leader.reads.has_waiting() && knows_commit) {
    marks::Sometimes(leader.reads.in_flight(), {"raft.read_rounds_overlap"});
    leader.reads.StartRound(log_.commit(), options_.self, HighestPossibleCommit(leader));
    for (const auto& [id, progress] : leader.peers) {
      if (IsVoter(configuration_, id)) SendHeartbeat(leader, id, progress);
    }
  }
  while (leader.reads.in_flight() && leader.reads.Confirmed(configuration_)) {
    const Index index = IndexOfOldestRound(leader);
    marks::Sometimes(index > log_.commit(), {"raft.read_waits_for_offer"});
    if (index > log_.commit()) return;
    const ReadIndexQueue::Round round = leader.reads.FinishRound();
    for (const ReadIndexQueue::Read& read : round.reads) AnswerRead(read, index);
  }
}

void Raft::Core::AnswerRead(const ReadIndexQueue::Read& read, Index index) {
  CHECK_LE(index, log_.commit());
  if (read.from == options_.self) {
    effects_.reads.push_back(ReadReady{read.id, index});
  } else {
    SendNow(read.from, ReadIndexReply{read.id, index, false});
  }
}

void Raft::Core::FailRead(const ReadIndexQueue::Read& read) {
  marks::Reach(kMarkReadsFailed);
  if (read.from == options_.self) {
    effects_.reads_failed.push_back(read.id);
  } else {
    SendNow(read.from, ReadIndexReply{read.id, Index(0), true});
  }
}

void Raft::Core::FailReads(Leader& leader) {
  for (const ReadIndexQueue::Read& read : leader.reads.TakeAll()) FailRead(read);
  CHECK(!leader.reads.has_waiting());
  CHECK(!leader.reads.in_flight());
}

// ---- follower

void Raft::Core::RefuseRead(const Envelope& envelope, const ReadIndexRequest& request) {
  SendNow(envelope.from, ReadIndexReply{request.id, Index(0), true});
}

void Raft::Core::OnReadIndexReply(Follower& follower, const Envelope& envelope,
                                  ReadIndexReply& reply) {
  const auto read = std::find_if(follower.reads.begin(), follower.reads.end(),
                                 [&](const ForwardedRead& r) { return r.id == reply.id; });
  if (read == follower.reads.end()) return;  // gave up, or a copy
  // Planted bug: what the leader has committed need not be what is at that index here.
  if (mutant::Enabled(mutant::kM15CommitByReadIndex)) {
    log_.CommitTo(std::min(reply.index, log_.last_index()));
  }
  if (reply.is_direct && !reply.rejected) {
    if (std::ranges::count(read->confirmed, envelope.from) > 0) return;
    read->confirmed.push_back(envelope.from);
    if (envelope.from != follower.leader) return;
    read->index = reply.index;
    read->answered_at = read->waited;
    return;
  }
  if (envelope.from != follower.leader) return;
  follower.reads.erase(read);
  if (reply.rejected) {
    effects_.reads_failed.push_back(reply.id);
  } else {
    effects_.reads.push_back(ReadReady{reply.id, reply.index});
  }
}

void Raft::Core::FailReads(Follower& follower) {
  for (const ForwardedRead& read : follower.reads) effects_.reads_failed.push_back(read.id);
  follower.reads.clear();
}

void Raft::Core::TickReads(Follower& follower) {
  for (ForwardedRead& read : follower.reads) ++read.waited;
  // Oldest first, so those that waited long enough are in front.
  auto& reads = follower.reads;
  const auto young = std::find_if(reads.begin(), reads.end(), [&](const ForwardedRead& read) {
    return read.waited < options_.election_ticks;
  });
  marks::Sometimes(young != reads.begin(), kMarkReadTimedOut);
  for (auto it = reads.begin(); it != young; ++it) effects_.reads_failed.push_back(it->id);
  reads.erase(reads.begin(), young);
}

}  // namespace lockstep::raft
