// Direct reads: a follower or learner confirms a linearizable read in one round trip.
//
// A read index is valid if a quorum was still in the leader's term after the read began. It does
// not matter who counts that quorum. So the leader answers at once, and the follower counts itself,
// the leader and, if those two are too few, the other voters that it asks at the same time.
#include <algorithm>
#include <optional>
#include <vector>

#include "framework/base/marks.h"
#include "framework/raft/core.h"
#include "framework/raft/quorum.h"

namespace lockstep::raft {

bool Raft::Core::StartDirectRead(const Follower& follower, ReadId id) {
  if (!has_shortcuts_ || follower.direct_reads_paused > 0) return false;
  if (hard_.abstains || configuration_.joint()) return false;
  const ReadIndexRequest request{id, /*is_direct=*/true};
  SendNow(follower.leader, request);
  if (IsQuorumWith(follower.leader)) return true;
  for (const NodeId voter : configuration_.voters) {
    if (voter != options_.self && voter != follower.leader) SendNow(voter, request);
  }
  return true;
}

bool Raft::Core::AnswerDirectRead(const Leader& leader, NodeId to, ReadId id) {
  const auto peer = leader.peers.find(to);
  if (peer == leader.peers.end() || RefusalToChange(leader) != ProposeRefusal::kNone) return false;
  const Progress& progress = peer->second;
  // While appends are in flight, the follower would hear of the commit only with the next one.
  if (std::max(progress.commit_told(), progress.offered()) <
      std::min(log_.commit(), progress.match())) {
    SendHeartbeat(leader, to, progress);
  }
  SendNow(to, ReadIndexReply{id, HighestPossibleCommit(leader), false, /*is_direct=*/true});
  return true;
}

void Raft::Core::FinishDirectReads(Follower& follower) {
  std::erase_if(follower.reads, [this](const ForwardedRead& read) {
    // An index that is not committed may never be reached, if the leader changes.
    if (read.index == Index(0) || read.index > log_.commit()) return false;
    const auto confirms = [&](NodeId voter) {
      return std::optional(voter == options_.self || std::ranges::count(read.confirmed, voter) > 0);
    };
    if (Outcome(configuration_, confirms) != VoteOutcome::kWon) return false;
    // The configuration that counts must be at least as new as the leader's.
    if (log_.HasConfigurationBetween(log_.applied(), read.index)) return false;
    marks::Reach({"raft.direct_read"});
    marks::Sometimes(read.confirmed.size() > 1, {"raft.direct_read_asks_voters"});
    effects_.reads.push_back(ReadReady{read.id, read.index});
    return true;
  });
}

// The leader's round works where this node reaches too few voters, or an offer cannot commit.
void Raft::Core::TickDirectReads(Follower& follower) {
  if (follower.direct_reads_paused > 0) --follower.direct_reads_paused;
  for (const ForwardedRead& read : follower.reads) {
    if (read.index == Index(0) || read.waited != read.answered_at + options_.heartbeat_ticks)
      continue;
    marks::Reach({"raft.direct_read_falls_back"});
    follower.direct_reads_paused = options_.election_ticks;
    SendNow(follower.leader, ReadIndexRequest{read.id});
  }
}

}  // namespace lockstep::raft
