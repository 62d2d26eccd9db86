// Reads: linearizable reads of one group, many to a round.
//
// Reads that arrive while a round is under way share the next [thesis 6.4]. It does not wait for
// the earlier ones to end (round_pacing.h).
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_READS_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_READS_H_

#include <map>
#include <memory>
#include <optional>

#include "framework/fiber/sync.h"
#include "framework/raft/raft.h"

namespace lockstep::replica {

// Owned by the Replica.
class Reads final {
 public:
  // Suspends until an index is known at which a read is linearizable, or the deadline (nothing).
  std::optional<raft::Index> Await(Fiber& fiber, MonoTime deadline);

  // An index at which a read reflects everything that was acknowledged `age` before `now`, if a
  // round that began then or later has told. Asks for another round in good time.
  std::optional<raft::Index> ConfirmedWithin(MonoTime now, Duration age);
  // Planted bug M143.
  void Pretend(MonoTime now, raft::Index index) { newest_ = {now, index}; }

  // Suspends until reads wait and their round is due.
  void AwaitWork(Fiber& fiber);
  // The id of a round to start now, if reads wait.
  std::optional<raft::ReadId> StartRound(MonoTime now);
  // How long the oldest round under way has taken; 0 if there is none.
  Duration RunningFor(MonoTime now) const;
  // Woken when reads begin to wait, or a round ends.
  fiber::WaitQueue& work() { return work_; }
  bool has_work() const { return waiting_ != nullptr; }

  // Whether the last round ended without an index: pause before the next.
  bool last_failed() const { return last_failed_; }

  // What the core said of a round. Its index also serves all earlier rounds.
  void OnReady(const raft::ReadReady& ready);
  // The reads of the round go into the next one.
  void OnFailed(raft::ReadId id);

 private:
  struct Round {
    fiber::Event done;
    bool failed = false;
    raft::Index index;
  };

  struct Running {
    MonoTime began;
    std::shared_ptr<Round> round;
  };

  // What a round told: at `asked`, before it began, nothing behind `index` had been acknowledged.
  struct Confirmed {
    MonoTime asked;
    raft::Index index;
  };

  const std::shared_ptr<Round>& NextRound();

  std::shared_ptr<Round> waiting_;  // the next round's readers; shared with their fibers
  std::map<raft::ReadId, Running> running_;
  std::optional<Confirmed> newest_;
  raft::ReadId next_id_{1};
  bool last_failed_ = false;
  fiber::WaitQueue work_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_READS_H_
