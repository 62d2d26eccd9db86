// ClockReport: a node's wall clock, as it was sent to a peer or received from one.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_CLOCK_REPORT_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_CLOCK_REPORT_H_

#include <chrono>

#include "framework/base/time.h"

namespace lockstep::replica {

struct ClockReport final {
  // The receiver's copy is late by however long it was under way, so it is renewed.
  static constexpr Duration kLifetime = Seconds(1);

  WallTime wall;
  MonoTime at;  // by this node's clock

  WallTime Extrapolated(MonoTime now) const { return wall + (now - at); }
  bool IsOutdatedBy(const ClockReport& next) const {
    return next.at - at >= kLifetime || std::chrono::abs(next.wall - wall) >= kLifetime;
  }
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_CLOCK_REPORT_H_
