// LogBacklog: the entries that one replica holds in memory, for itself and for followers, and how
// many of them it may hold.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_LOG_BACKLOG_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_LOG_BACKLOG_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/base/limits.h"
#include "framework/fiber/scheduler.h"
#include "framework/log/log.h"
#include "framework/machine/ordered_store.h"
#include "framework/raft/raft.h"
#include "framework/replica/applier.h"
#include "framework/replica/snapshot_store.h"
#include "framework/runtime/fault_points.h"

namespace lockstep::replica {

// How much the logs of all groups of a shard together take, in memory and on the disk.
enum class LogPressure {
  kNone,
  kHigh,     // whoever can drop something does
  kTooHigh,  // followers that lag get a snapshot
  kFull,     // and nothing is proposed
};

// Owned by the Replica. Everything that it is given outlives it.
class LogBacklog final {
 public:
  struct Parts {
    GroupId group;
    runtime::FaultPoints& fault_points;
    raft::Raft& raft;
    const Applier& applier;
    Log& log;
    machine::OrderedStore& store;
    machine::GroupStore& group_store;
    SnapshotStore& snapshots;
  };
  // `bytes_retained`: that are kept for followers that lag. `unapplied_max`: so many entries may
  // wait to be applied.
  LogBacklog(const Parts& parts, uint64_t bytes_retained, uint64_t unapplied_max)
      : parts_(parts),
        bytes_retained_(bytes_retained),
        unapplied_max_(unapplied_max),
        look_again_at_(2 * bytes_retained) {}

  uint64_t bytes_max() const { return limits::kLogHeldMax * bytes_retained_; }

  // Whether nothing may be proposed before some of the log is forgotten. `times`: from how many
  // times `bytes_retained` on that are not flushed.
  bool IsFull(size_t times = limits::kLogFull) const;
  // As leader: whether a request may be appended, which this node or another one has let in.
  bool MayAppend(bool is_upkeep) const;
  // As follower: whether the message brings entries that are to come later. The leader sends them
  // again.
  bool MustHoldOff(const raft::Message& message) const;

  // True once when so much was added that Compact should not wait for its next turn.
  bool HasGrownFast();
  // Forgets what the flushed state covers, unless followers are about to need it. Returns whether a
  // flush of the store would let it forget more. `is_shard_due`: also if this group alone holds
  // little. Suspends.
  absl::StatusOr<bool> Compact(Fiber& fiber, LogPressure pressure, bool is_shard_due = false);
  // The entries that are not known to be flushed, in millionths of `bytes_retained`.
  static constexpr uint64_t kWholeShare = 1'000'000;
  uint64_t unflushed_share() const;

  // Whether requests may go before a snapshot as of `taken`, of which `sent` of about `whole` bytes
  // are on their way: the log will still have what follows it when it has arrived.
  bool SnapshotMayWait(raft::Index taken, uint64_t sent, uint64_t whole) const;

 private:
  // Whether so many times `bytes_retained` are not flushed, or too much is held in all.
  bool Holds(size_t times) const;
  // Tells the log which compacted entries followers lack. Cheap: there may be thousands of groups.
  void KeepLogForFollowers();
  // Whether a follower that is there would miss entries up to `index`.
  bool IsNeeded(raft::Index index) const;

  const Parts parts_;
  const uint64_t bytes_retained_;
  const uint64_t unapplied_max_;
  LogPressure pressure_ = LogPressure::kNone;  // as of the last Compact
  raft::Index flushed_;                        // as of the last Compact that was due
  uint64_t look_again_at_;                     // so many bytes in memory
  bool keeps_for_followers_ = false;           // as the log was told
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_LOG_BACKLOG_H_
