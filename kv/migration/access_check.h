// Keeps an import from serving to everybody what the source serves only with credentials.
#ifndef LOCKSTEP_KV_MIGRATION_ACCESS_CHECK_H_
#define LOCKSTEP_KV_MIGRATION_ACCESS_CHECK_H_

#include "absl/status/status.h"
#include "kv/migration/steady_client.h"

namespace lockstep::kv {

// Tries to read from both clusters through clients that have no user and no certificate. That works
// with every release of etcd, and with every kind of credential.
// `target_has_certificate`: the import itself shows one, so a failed connection means a refusal.
// FAILED_PRECONDITION: the target lets anybody read, and the source does not. Suspends.
absl::Status CheckTargetIsProtected(Fiber& fiber, SteadyClient& anonymous_source,
                                    SteadyClient& anonymous_target, bool target_has_certificate);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_ACCESS_CHECK_H_
