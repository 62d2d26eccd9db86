// Tells the partitions' leaders which history the scans of all nodes need. Each node with an old
// scan keeps one row in the system group. The row expires, so a dead node holds nothing for long.
#ifndef LOCKSTEP_SYSTEM_HISTORY_HOLDS_H_
#define LOCKSTEP_SYSTEM_HISTORY_HOLDS_H_

#include <functional>

#include "ranges/partitions.h"
#include "ranges/scan_holds.h"

namespace lockstep::system {

[[noreturn]] void PublishHolds(Fiber& fiber, replica::GroupClient& system, NodeId self,
                               ranges::Partitions& partitions, ranges::ScanHolds& holds,
                               const std::function<Duration()>& history);

// `horizon`, or the oldest stamp that a node has held since then. Suspends.
absl::StatusOr<ranges::Stamp> LowerToHolds(Fiber& fiber, replica::GroupClient& system,
                                           ranges::Stamp horizon);

}  // namespace lockstep::system

#endif  // LOCKSTEP_SYSTEM_HISTORY_HOLDS_H_
