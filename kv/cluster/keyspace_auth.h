// Enables authentication in a keyspace that has no port yet. All functions suspend.
#ifndef LOCKSTEP_KV_CLUSTER_KEYSPACE_AUTH_H_
#define LOCKSTEP_KV_CLUSTER_KEYSPACE_AUTH_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/node/group_client.h"
#include "kv/state/auth/auth_requests.h"

namespace lockstep::system {

// Both read this node's replica as it is.
absl::StatusOr<kv::AuthFacts> ReadAuthFacts(Fiber& fiber, replica::GroupClient& keyspace);
absl::StatusOr<kv::PasswordFacts> ReadRootPassword(Fiber& fiber, replica::GroupClient& keyspace);

// Adds the user root and enables authentication. Returns an auth revision that a replica reaches
// only after that. May be repeated after any failure.
absl::StatusOr<uint64_t> EnableAuth(Fiber& fiber, replica::GroupClient& keyspace,
                                    const kv::PasswordFacts& root, MonoTime deadline);

}  // namespace lockstep::system

#endif  // LOCKSTEP_KV_CLUSTER_KEYSPACE_AUTH_H_
