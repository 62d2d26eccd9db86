// TickCounter: how many Raft ticks a timer owes when it fires late.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_TICK_COUNTER_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_TICK_COUNTER_H_

#include <algorithm>
#include <cstdint>

#include "framework/base/time.h"

namespace lockstep::replica {

// On a busy machine every wake-up is late, so one tick for each would multiply Raft's timeouts.
// A stall counts as at most one heartbeat interval, because heartbeats may be waiting to be read.
class TickCounter final {
 public:
  TickCounter(Duration tick, Duration heartbeat)
      : tick_(tick), counted_max_(std::max(tick, heartbeat)) {}

  // Returns the ticks that are due, `elapsed` after the last call.
  int64_t Advance(Duration elapsed) {
    const Duration owed = remainder_ + std::min(elapsed, counted_max_);
    remainder_ = owed % tick_;
    return owed / tick_;
  }

 private:
  const Duration tick_;
  const Duration counted_max_;
  Duration remainder_{0};
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_TICK_COUNTER_H_
