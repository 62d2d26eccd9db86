// PremiseObserver: tells an oracle when a replica relies on a safety argument (docs/protocol.md),
// so that the oracle can check the argument's premise at that moment.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_PREMISE_OBSERVER_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_PREMISE_OBSERVER_H_

#include <cstdint>

#include "framework/replica/observer.h"
#include "framework/runtime/clock.h"

namespace lockstep::replica {

// Observes one replica. Calls must not suspend.
class PremiseObserver {
 public:
  // What the observer knew when a request began. The replica only hands it back.
  struct Begin final {
    uint64_t moment = 0;
    raft::Index committed;
    uint64_t stamps_end = 0;
  };

  virtual ~PremiseObserver() = default;
  // Comes after ReplicaObserver::OnStarted. `clock` outlives the replica.
  virtual void OnOpened(const raft::Raft& raft, const raft::Options& options, runtime::Clock& clock,
                        bool has_stamps) = 0;
  virtual Begin OnRequest() = 0;
  // The core is about to be asked for a read index.
  virtual void OnReadRound(raft::ReadId id) = 0;
  // A linearizable read may now use the state at `applied`.
  virtual void OnCaughtUp(const Begin& begin, raft::Index applied) = 0;
  // A read at `stamp` may now use the state at `applied`. INT64_MAX stands for the newest state.
  virtual void OnCaughtUpWith(const Begin& begin, int64_t stamp, raft::Index applied) = 0;
  // The leader of `term` has answered a question with `count` values from `first`.
  virtual void OnLeaderAnswer(const Begin& begin, raft::Term term, uint64_t first,
                              uint64_t count) = 0;
};

// A ReplicaObserver that checks premises also derives from this.
class PremiseObservers {
 public:
  virtual ~PremiseObservers() = default;
  // May be null. The result lives as long as this object.
  virtual PremiseObserver* ForGroup(GroupId group) = 0;
};

// Null in production.
inline PremiseObserver* PremisesOf(ReplicaObserver* observer, GroupId group) {
  auto* const observers = dynamic_cast<PremiseObservers*>(observer);
  return observers != nullptr ? observers->ForGroup(group) : nullptr;
}

inline PremiseObserver::Begin BeginRequest(PremiseObserver* premises) {
  return premises != nullptr ? premises->OnRequest() : PremiseObserver::Begin();
}

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_PREMISE_OBSERVER_H_
