// The groups of this node that are held at an entry (framework/replica/entry_hold.h): how they are
// found, reported, and repaired where another member has applied the entry.
#ifndef LOCKSTEP_FRAMEWORK_NODE_HOLDS_HELD_GROUPS_H_
#define LOCKSTEP_FRAMEWORK_NODE_HOLDS_HELD_GROUPS_H_

#include <vector>

#include "framework/edge/metric_text.h"
#include "framework/node/group_client.h"
#include "framework/replica/held_entry.h"
#include "lockstep/health.h"

namespace lockstep::replica {

// Each shard runs this until it is unwound. `first` is its client of the node's first group.
[[noreturn]] void WatchHolds(Fiber& fiber, runtime::Environment& environment,
                             ShardDirectory& directory, GroupClient& first, Shard& shard);

// Of all shards, as of a moment ago. Empty unless the client is of shard 0.
std::vector<HeldEntry> HeldEntriesOf(const GroupClient& client);

Condition DescribeHold(const HeldEntry& held);
void WriteHoldMetrics(const std::vector<HeldEntry>& entries, edge::MetricText& text);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_HOLDS_HELD_GROUPS_H_
