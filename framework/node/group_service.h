// The gRPC service "lockstep.Group", which every group has whatever its state machine is.
#ifndef LOCKSTEP_FRAMEWORK_NODE_GROUP_SERVICE_H_
#define LOCKSTEP_FRAMEWORK_NODE_GROUP_SERVICE_H_

#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/node/group_client.h"
#include "framework/runtime/random.h"

namespace lockstep::replica {

// How old an answer may be, as a request's metadata "max-staleness-ms" says; zero: it says nothing.
// INVALID_ARGUMENT: it says nonsense.
absl::StatusOr<Duration> MaxStaleness(const edge::GrpcRequest& request);

// "/lockstep.Group/Propose" and "/lockstep.Group/Query" (linearizable, or serializable with the
// metadata "consistency: serializable", or at most so old with "max-staleness-ms: 5000"): any state
// machine, as bytes. A command with the metadata "idempotency-key" is applied once per key.
// "/lockstep.Group/ProposeOnce": the same as Propose; servers that ignore keys do not have it.
// "/lockstep.Group/Agree": a protocol version in digits, at the leader; see Replica::AgreeOn.
// "/lockstep.Group/ChangeMembers": an encoded MemberChange, in which who is added without an id
// gets one; the answer is an encoded MemberRefusal and, if it is none, the new list. The metadata
// "peer-scheme: https://" names the scheme of the addresses; older servers ignore it.
// An unsafe removal (safety/member_safety.h) gets kUnhealthy, followed by the reasons as text.
void AddGroupService(edge::GrpcRegistry& registry, GroupClient& client, runtime::Random& random);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_GROUP_SERVICE_H_
