// Who the cluster is that a restore creates.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_NEW_CLUSTER_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_NEW_CLUSTER_H_

#include <cstdint>

#include "framework/node/backup/backup_file.h"
#include "framework/node/directory/identity.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// That of this node in the cluster of `options.members`. INVALID_ARGUMENT: it is none of them.
// FAILED_PRECONDITION: its disk has a member's data. Suspends.
absl::StatusOr<Identity> NewIdentity(Fiber& fiber, runtime::Environment& environment,
                                     const NodeOptions& options, uint64_t backup_id);

// Makes `members` the list that follows the backup's.
void SucceedMembers(const BackupManifest& manifest, MemberList& members);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_NEW_CLUSTER_H_
