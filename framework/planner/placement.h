// Chooses the node that gains or loses a replica.
#ifndef LOCKSTEP_FRAMEWORK_PLANNER_PLACEMENT_H_
#define LOCKSTEP_FRAMEWORK_PLANNER_PLACEMENT_H_

#include <optional>
#include <vector>

#include "framework/planner/draft.h"

namespace lockstep::planner {

// For each host, whether it already shares a partition with all of `set`. Nodes batch messages per
// peer, so few distinct replica sets are faster than many.
std::vector<bool> Companions(const Draft& draft, const HostSet& set);

enum class Urgency : uint8_t { kCanWait, kUrgent };

// The best target outside `set` with room for `bytes`: by zone, then by not being busy if urgent,
// then by fullness. It may be busy; the caller then waits, since a worse one means a second copy.
std::optional<size_t> ChooseTarget(const Draft& draft, const HostSet& set, int64_t bytes,
                                   Urgency urgency);

// The replica that is missed least. REQUIRES: `set` is not empty.
size_t ChooseSurplus(const Draft& draft, const HostSet& set);

}  // namespace lockstep::planner

#endif  // LOCKSTEP_FRAMEWORK_PLANNER_PLACEMENT_H_
