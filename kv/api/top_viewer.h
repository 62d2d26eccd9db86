// Who may see what of a keyspace's load: root sees all, and another user their own requests.
#ifndef LOCKSTEP_KV_API_TOP_VIEWER_H_
#define LOCKSTEP_KV_API_TOP_VIEWER_H_

#include <string>

#include "framework/edge/grpc/grpc_service.h"
#include "kv/api/caller.h"

namespace lockstep::kv {

// Serves replica::kTopMethod by the keyspace's own users. Borrows the caller. An empty `keyspace`
// is main.
void ServeTopToUsers(edge::GrpcRegistry& registry, Caller& caller, const std::string& keyspace);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_TOP_VIEWER_H_
