// Keeps an import from serving to everybody what the source serves only with credentials.
#ifndef LOCKSTEP_KV_MIGRATION_ACCESS_CHECK_H_
#define LOCKSTEP_KV_MIGRATION_ACCESS_CHECK_H_

#include "absl/status/status.h"
#include "kv/migration/steady_client.h"

namespace lockstep::kv {

// For a source that asks for certificates. Tries to read from both clusters through clients that
// have no user and no certificate. `target_has_certificate`: the import itself shows one, so a
// dropped connection means a refusal. FAILED_PRECONDITION: the target lets anybody read, and the
// source does not. Suspends.
absl::Status CheckTargetIsProtected(Fiber& fiber, SteadyClient& anonymous_source,
                                    SteadyClient& anonymous_target, bool target_has_certificate);

// Client certificates at the target do not replace the source's users and roles.
// FAILED_PRECONDITION: only the source has authentication enabled. Suspends.
absl::Status CheckTargetHasUsers(Fiber& fiber, SteadyClient& source, SteadyClient& target);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_ACCESS_CHECK_H_
