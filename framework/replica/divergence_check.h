// DivergenceCheck: exchanges hashes with a group's other replicas and decides who has diverged.
//
// Each replica decides for itself (docs/operations/divergence.md). Reports may be lost, late or
// repeated. A group whose replicas are known to be equal sends none.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_CHECK_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_CHECK_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "framework/replica/hash_comparison.h"
#include "framework/replica/hash_history.h"
#include "framework/replica/outcome_records.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

// Owned by the Replica. Nothing suspends.
class DivergenceCheck final {
 public:
  // `confirmed` and `outvoted` are what the previous process knew.
  DivergenceCheck(Replica& replica, HashHistory& history, PeerLink& link, size_t history_bytes,
                  raft::Index confirmed, OutvotedState outvoted)
      : replica_(replica),
        history_(history),
        link_(link),
        history_bytes_(history_bytes),
        generation_(history.generation()),
        confirmed_(confirmed),
        outvoted_(outvoted),
        is_on_probation_(outvoted.index != 0),
        has_outvoted_state_(history.newest().index.value() >= outvoted.index) {}

  // Sends the reports that are due.
  void RunRound();
  void Receive(NodeId from, const wire::StateReport& report);

  // Returns the verdict, and updates outvoted().
  std::optional<Divergence> Judge();
  OutvotedState outvoted() const { return outvoted_; }
  // The replica has discarded its state.
  void Forget();
  // Whether a learner has matched the state that this replica had at the first call, or cannot be
  // compared. Asks it if that is open.
  bool ExamineLearner(NodeId node);
  bool Differs(ReplicaId replica) const;
  // See ReplicaStatus.
  raft::Index Verified() const;
  // The highest that Verified has been, also before a restart. No later majority outvotes that.
  raft::Index confirmed() const { return confirmed_; }
  // Whether this replica has lost its majority because others replayed confirmed entries
  // differently.
  bool Upholds() const;
  // A connected voter that outvotes this replica; 0 if there is none.
  NodeId MajorityVoter() const;
  // The command that would give a peer's hashes and ours the same origins, or nothing.
  std::string_view TakeWantedRestart();

 private:
  struct Peer {
    explicit Peer(const HashHistory& history) : comparison(history) {}
    bool Outvotes() const {
      return comparison.differs() && (upholds || verified >= comparison.differs_at());
    }

    HashComparison comparison;
    raft::Index verified;         // as it reported
    raft::Index incomparable_at;  // our index when it last reported nothing that we can compare
    raft::Index must_match;       // before it may vote; 0: it is no candidate
    bool upholds = false;         // as it reported
    bool awaits_reply = false;
    uint64_t rounds_differing = 0;
    std::string command;  // at the first difference; the log may drop it soon
  };

  void FollowGroup();
  void UpdateConfirmed();
  bool CanReach(NodeId node) const;
  bool Votes(NodeId node) const;
  bool HasOpenQuestion(const Peer& peer) const;
  void Send(NodeId to, Peer& peer);
  void NoteOrigins(Peer& peer, const wire::StateReport& report);
  void ReviewProbation();
  void NoteOutvoted(raft::Index index);
  // Whether this replica has no majority, whatever the peers that are not compared yet may have.
  bool IsInMinority() const;
  std::string Describe(NodeId node, const Peer& peer) const;

  Replica& replica_;
  HashHistory& history_;
  PeerLink& link_;
  const size_t history_bytes_;
  std::map<NodeId, Peer> peers_;
  uint64_t generation_ = 0;  // of history_, for which peers_ holds
  raft::Index confirmed_;
  OutvotedState outvoted_;
  // It was outvoted before it started, and neither serves nor vouches until a voter vouches for it.
  bool is_on_probation_;
  bool has_outvoted_state_;    // on probation: it has kept that state, or reached it again
  bool is_overruled_ = false;  // a peer has upheld another state, and some peer still differs
  uint64_t round_ = 0;
  raft::Index idle_at_;        // our index in the last round, if that had nothing to send
  raft::Index last_sweep_at_;  // our index in the last sweep
  std::string_view wanted_restart_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_DIVERGENCE_CHECK_H_
