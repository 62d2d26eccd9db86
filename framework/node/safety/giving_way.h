// While a node gives way to a rival cluster (rival_watch.h), GroupClient refuses clients' proposals
// and all linearizable reads, on every shard and thread. These are for the exceptions.
#ifndef LOCKSTEP_FRAMEWORK_NODE_SAFETY_GIVING_WAY_H_
#define LOCKSTEP_FRAMEWORK_NODE_SAFETY_GIVING_WAY_H_

#include "absl/status/status.h"
#include "framework/fiber/scheduler.h"

namespace lockstep::replica {

class GroupClient;
class PublicId;

// UNAVAILABLE, so that clients try another member. The KV reports it as "no leader".
absl::Status GivingWayError();
// The same, but on a standby it says so.
absl::Status GivingWayError(const PublicId& id);
bool IsGivingWay(const absl::Status& status);

// Whether a client's write or linearizable read may begin. It suspends only after a start
// (PublicId::AwaitFenceCheck), and gives DEADLINE_EXCEEDED if that lasts too long.
absl::Status CheckServesClients(Fiber& fiber, const PublicId& id, MonoTime deadline);
// Whether this node serves a standby's stale reads (framework/replica/mirror.h).
bool IsOnStandby(const GroupClient& group);

// For work that neither proposes through GroupClient nor catches up, such as a watch. Call it on
// shard 0, or on a client thread, where it suspends.
bool GivesWay(Fiber& fiber, GroupClient& group);

// GroupClient::CatchUp that also works while the node gives way. An operator must still be able to
// log in, examine this side and back it up.
absl::Status CatchUpWithOwnSide(Fiber& fiber, GroupClient& group, MonoTime deadline);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_SAFETY_GIVING_WAY_H_
