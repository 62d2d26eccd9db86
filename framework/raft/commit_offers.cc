// Commit offers: a follower commits without waiting for its acknowledgement to reach the leader.
//
// If the leader and one follower are a quorum, an entry is committed once it is durable at both.
// So the leader tells the follower how far its own log is durable. The follower may then answer a
// client before the leader knows of the commit, and every read index must cover the offers.
// docs/protocol.md has the argument, and tests/framework/raft/model its model.
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "framework/base/marks.h"
#include "framework/raft/core.h"
#include "framework/raft/quorum.h"

namespace lockstep::raft {

bool Raft::Core::IsQuorumWith(NodeId other) const {
  const auto counts = [&](NodeId voter) {
    return std::optional(voter == options_.self || voter == other);
  };
  return Outcome(configuration_, counts) == VoteOutcome::kWon;
}

// ---- leader

Index Raft::Core::CommitOfferFor(NodeId to, const Progress& progress, Index sent) const {
  const Index offer = std::min(writes_.durable(), sent);
  if (!has_shortcuts_ || offer <= log_.commit()) return Index(0);
  // This also means that the no-op is committed, so all later entries are of this term.
  const bool are_voters_fixed = RefusalToChange(std::get<Leader>(role_)) == ProposeRefusal::kNone;
  // An offer to a follower that never answers makes reads wait for the commit.
  const bool keeps_up = progress.state() == Progress::State::kReplicate && progress.seen_lately();
  return are_voters_fixed && keeps_up && IsQuorumWith(to) ? offer : Index(0);
}

void Raft::Core::SendCommitOffer(NodeId to, Progress& progress) {
  const Index offer = CommitOfferFor(to, progress, progress.next() - 1);
  if (offer <= progress.offered()) return;
  progress.Offered(offer);
  SendNow(to, AppendRequest{.prev_index = offer,
                            .prev_term = log_.TermAt(offer),
                            .commit = log_.commit(),
                            .entries = {},
                            .is_commit_notice = true,
                            .commit_offer = offer});
}

// A removed follower's offers precede the entry that removed it, and are therefore committed.
Index Raft::Core::HighestPossibleCommit(const Leader& leader) const {
  Index highest = log_.commit();
  for (const auto& [id, progress] : leader.peers) highest = std::max(highest, progress.offered());
  return highest;
}

// The ceilings keep reads going while the followers' disks are full or stalled.
Index Raft::Core::IndexOfOldestRound(const Leader& leader) const {
  const ReadIndexQueue::Round& round = leader.reads.oldest();
  Index possible = log_.commit();
  for (const auto& [id, progress] : leader.peers) {
    const bool has_replied = leader.reads.HasConfirmed(id);
    possible = std::max(possible, has_replied ? progress.commit_ceiling() : progress.offered());
  }
  return std::min(possible, round.offered);
}

// ---- follower

void Raft::Core::CommitOffered(const Follower& follower) {
  const bool has_committed = log_.CommitTo(std::min(follower.commit_offer, writes_.durable()));
  marks::Sometimes(has_committed, {"raft.follower_commits_offer"});
}

// The commit index is not durable. An earlier process may have committed all of the recovered log,
// and also what a repair has dropped from it.
Index Raft::Core::CommitCeiling() const {
  if (hard_.abstains) return Index(0);
  const Index earlier = std::min(std::max(recovered_end_, catch_up_.target), log_.last_index());
  return std::max(log_.commit(), earlier);
}

}  // namespace lockstep::raft
