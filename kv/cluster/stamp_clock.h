// StampClock: the office of the system group's leader, which hands out the stamps of all
// partitions.
//
// Stamps come from memory and stay below a bound that is a row of the group. A new leader begins
// above that bound. They advance with the leader's monotonic clock and are pulled towards the
// voters' clocks by a tenth at most. After a stop of the cluster they jump forward, to a time that
// a majority of those clocks confirm. A jump cannot be undone, so a sole voter delays a wide one.
#ifndef LOCKSTEP_KV_CLUSTER_STAMP_CLOCK_H_
#define LOCKSTEP_KV_CLUSTER_STAMP_CLOCK_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "framework/fiber/sync.h"
#include "framework/node/backup/clock_reading.h"
#include "framework/raft/types.h"
#include "framework/replica/leader_office.h"
#include "framework/runtime/clock.h"

namespace lockstep::system {

// A command of the system group. It never lowers the bound.
std::string RaiseBoundCommand(int64_t bound);
// For PlacedBackup::read_clock.
std::optional<replica::ClockReading> ReadRaisedBound(std::string_view command, WallTime time);

class StampClock final : public replica::LeaderOffice {
 public:
  explicit StampClock(runtime::Clock& clock) : clock_(clock) {}

  // Borrows the counter, and raises it on the group's shard for each batch of timestamps.
  void CountBatches(uint64_t& counter) { batches_ = &counter; }

  void Hold(Fiber& fiber, replica::Replica& replica) override;
  absl::StatusOr<uint64_t> Answer(Fiber& fiber, replica::Replica& replica, uint64_t count,
                                  MonoTime deadline) override;
  Duration LeadOverClocks(replica::Replica& replica) override;

 private:
  // Starts the clock for this term. False: nobody has ever asked for a stamp.
  absl::StatusOr<bool> Begin(Fiber& fiber, replica::Replica& replica, raft::Term term);
  absl::Status RaiseBound(Fiber& fiber, replica::Replica& replica, raft::Term term);
  void Advance(replica::Replica& replica);
  bool DelaysJump(replica::Replica& replica, WallTime clock);
  // Whether the stamps lag behind the voters' clocks, and the voters should be asked.
  bool IsPollDue(replica::Replica& replica);
  absl::Status JumpToWallTime(Fiber& fiber, replica::Replica& replica);

  runtime::Clock& clock_;
  uint64_t* batches_ = nullptr;
  raft::Term term_;      // for which the next three hold; 0: none
  int64_t next_ = 0;     // no stamp from here on was handed out
  MonoTime next_at_;     // when it was last advanced
  int64_t bound_ = 0;    // applied in this term; stamps stay below it
  MonoTime poll_after_;  // limits the polls of a leader whose clock is ahead
  std::optional<MonoTime> delayed_since_;
  fiber::Event wanted_;  // a higher bound
  fiber::WaitQueue raised_;
};

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_STAMP_CLOCK_H_
