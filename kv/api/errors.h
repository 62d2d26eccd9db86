// What a client is told instead of a response, in etcd's words: how failures of the group become
// gRPC statuses, and the refusals that only services utter. (The state machine's are in verdict.h.)
#ifndef LOCKSTEP_KV_API_ERRORS_H_
#define LOCKSTEP_KV_API_ERRORS_H_

#include "absl/status/status.h"
#include "framework/edge/grpc/grpc_types.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {

inline constexpr Refusal kNoLeader{GrpcCode::kUnavailable, "etcdserver: no leader"};
inline constexpr Refusal kLeaderChanged{GrpcCode::kUnavailable, "etcdserver: leader changed"};
inline constexpr Refusal kTimedOut{GrpcCode::kUnavailable, "etcdserver: request timed out"};
inline constexpr Refusal kStopped{GrpcCode::kUnavailable, "etcdserver: server stopped"};
inline constexpr Refusal kMalformed{GrpcCode::kInternal, "grpc: error unmarshalling request"};
inline constexpr Refusal kRequestTooLarge{GrpcCode::kInvalidArgument,
                                          "etcdserver: request is too large"};
inline constexpr Refusal kTooManyRequests{GrpcCode::kResourceExhausted,
                                          "etcdserver: too many requests"};

edge::GrpcStatus ToGrpcStatus(const Refusal& refusal);
// For an enum field of a request whose number has no name.
edge::GrpcStatus UnknownEnumValue(const char* field, int value);

// REQUIRES: !failure.ok(). By its code:
//   FAILED_PRECONDITION  there is no leader; nothing was proposed
//   RESOURCE_EXHAUSTED   too much is under way; nothing was proposed
//   UNAVAILABLE, ABORTED the leader changed; the command may or may not be applied
//   DEADLINE_EXCEEDED    no answer in time; the command may or may not be applied
//   CANCELLED            this node is stopping; the command may or may not be applied
//   DATA_LOSS            what this node has stored is damaged
// Anything else is a failure of this node, and told in its own words.
edge::GrpcStatus ToGrpcStatus(const absl::Status& failure);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_ERRORS_H_
