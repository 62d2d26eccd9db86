// ReadIndexQueue: linearizable reads on their way through a leader [Raft 8, thesis 6.4].
#ifndef LOCKSTEP_FRAMEWORK_RAFT_READ_INDEX_H_
#define LOCKSTEP_FRAMEWORK_RAFT_READ_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "framework/raft/quorum.h"
#include "framework/raft/types.h"

namespace lockstep::raft {

// A round notes the leader's commit index and asks the voters by heartbeat whether it still leads.
// A read never joins a round in flight, because a follower may have answered before the read came.
// Rounds overlap and finish in order. An answer to one round also confirms all earlier ones.
//
// Invariant: the rounds in flight have consecutive numbers, up to round_.
// A value; owned by the leader role, so that a round never outlives its term.
class ReadIndexQueue final {
 public:
  struct Read final {
    ReadId id;
    NodeId from;  // who asked: this node or a follower
  };
  struct Round final {
    Index index;
    std::vector<Read> reads;
    Index offered{};  // when it began, followers may have committed up to here
  };

  void Add(Read read) { waiting_.push_back(read); }
  bool has_waiting() const { return !waiting_.empty(); }
  bool in_flight() const { return !in_flight_.empty(); }
  size_t rounds() const { return in_flight_.size(); }
  // The newest round in flight, 0 if none: to be told with each heartbeat.
  uint64_t round() const { return in_flight() ? round_ : 0; }

  // All waiting reads enter a new round at `commit`, which this node itself confirms.
  // REQUIRES: has_waiting.
  void StartRound(Index commit, NodeId self) { StartRound(commit, self, commit); }
  void StartRound(Index commit, NodeId self, Index offered);
  // An answer to a round that has not begun is dropped.
  void Confirm(NodeId from, uint64_t round);

  // These concern the oldest round. REQUIRES: in_flight.
  const Round& oldest() const { return in_flight_.front(); }
  bool HasConfirmed(NodeId node) const;
  bool Confirmed(const Configuration& configuration) const;
  Round FinishRound();

  // Everything that has not been answered, when leadership ends.
  std::vector<Read> TakeAll();

  void CheckInvariants() const;

 private:
  std::vector<Read> waiting_;
  std::vector<Round> in_flight_;
  std::map<NodeId, uint64_t> confirmed_;  // the newest round that each has answered
  uint64_t round_ = 0;
};

}  // namespace lockstep::raft

#endif  // LOCKSTEP_FRAMEWORK_RAFT_READ_INDEX_H_
