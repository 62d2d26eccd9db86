// Tells the partitions' leaders which history the scans of all nodes need. Each node with an old
// scan keeps one row in the system group. The row expires, so a dead node holds nothing for long.
#ifndef LOCKSTEP_KV_CLUSTER_HISTORY_HOLDS_H_
#define LOCKSTEP_KV_CLUSTER_HISTORY_HOLDS_H_

#include <functional>
#include <optional>

#include "kv/partitions/partitions.h"
#include "kv/partitions/scan_holds.h"

namespace lockstep::system {

[[noreturn]] void PublishHolds(Fiber& fiber, replica::GroupClient& system, NodeId self,
                               ranges::Partitions& partitions, ranges::ScanHolds& holds,
                               const std::function<Duration()>& history);

// What a shortage of space leaves of the holds.
enum class KeptHolds {
  kAll,
  kOfWriters,  // if users who may write all keys have named holds, only those
  kOfBackups,
};

// Whether another member reports that its disk is short of space; nothing if there is no other
// member. Suspends.
std::optional<bool> IsAnotherDiskShort(Fiber& fiber, replica::GroupClient& main, NodeId self);

// `horizon`, or the oldest stamp that was held since then. Suspends.
absl::StatusOr<ranges::Stamp> LowerToHolds(Fiber& fiber, replica::GroupClient& system,
                                           ranges::Stamp horizon, KeptHolds kept);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_HISTORY_HOLDS_H_
