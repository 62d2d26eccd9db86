// Proposals and queries on behalf of a gRPC call, as its metadata asks for them.
#ifndef LOCKSTEP_FRAMEWORK_NODE_GROUP_CALLS_H_
#define LOCKSTEP_FRAMEWORK_NODE_GROUP_CALLS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "framework/edge/grpc/grpc_service.h"
#include "framework/node/group_client.h"

namespace lockstep::replica {

// Until when one step of the call may wait for a quorum.
MonoTime QuorumDeadline(Fiber& fiber, const edge::GrpcRequest& request);

// A call's idempotency key, or its session and the sequence there.
struct CallKey final {
  std::string key;
  std::optional<uint64_t> sequence{};
};
// INVALID_ARGUMENT: the metadata is malformed.
absl::StatusOr<std::optional<CallKey>> KeyOfCall(const edge::GrpcRequest& request);

// `retry_prefix`: see KeyedCommand.
absl::StatusOr<std::string> ProposeWithKey(Fiber& fiber, GroupClient& client,
                                           const std::optional<CallKey>& key,
                                           std::string_view command, std::string_view retry_prefix,
                                           MonoTime deadline);

// Applies the command once per idempotency key or session sequence, if the call has one.
// `retry_prefix`: see KeyedCommand.
absl::StatusOr<std::string> ProposeForCall(Fiber& fiber, const edge::GrpcRequest& request,
                                           GroupClient& client, std::string_view command,
                                           std::string_view retry_prefix = {});
// How old the state may be that a query sees. Nothing: any age.
absl::StatusOr<std::optional<Duration>> StalenessOfCall(const edge::GrpcRequest& request);

// After this, a serializable query is as fresh as the call demands.
absl::Status CatchUpForCall(Fiber& fiber, const edge::GrpcRequest& request, GroupClient& client);

// Moves the result into `response`, or returns its error.
edge::GrpcStatus Respond(absl::StatusOr<std::string> result, std::string* response);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_GROUP_CALLS_H_
