// A replica that has refused a replay sends its latest outcomes to its peers before it stops.
//
// If all members were killed at once, it may be the only one that had applied the last acknowledged
// entries. The others would replay those with the changed program, and form a majority.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_REFUSAL_NOTICE_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_REFUSAL_NOTICE_H_

#include <optional>

#include "framework/replica/outcome_records.h"
#include "framework/replica/replica.h"

namespace lockstep::replica {

// Repeats the notice for a while, because peers may still be starting. Suspends.
void SendRefusalNotices(Fiber& fiber, const Replica& replica, GroupOutcomes known, PeerLink& link);
// Nothing if it is an ordinary report.
std::optional<GroupOutcomes> ReadRefusalNotice(const wire::StateReport& report);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_REFUSAL_NOTICE_H_
