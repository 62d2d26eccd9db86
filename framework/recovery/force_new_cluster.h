// Recovery from a lost quorum: one surviving member becomes a cluster of its own.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_FORCE_NEW_CLUSTER_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_FORCE_NEW_CLUSTER_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "framework/recovery/restored_groups.h"

namespace lockstep::replica {

// What to do with a member that is alone already. Its directory may be an old copy, which needs a
// new history.
enum class LoneMember : uint8_t { kKeep, kRebuild };

// Rebuilds the data directory with this member as the only one, from all that its log and store
// have. The member keeps its id and peer addresses. The cluster gets a new id, and reports
// old members that still run as a second cluster.
//
// Returns false and changes nothing if the directory has no member, or the member is alone, `lone`
// is kKeep and no outbox is to be held. Needs free space for an uncompressed copy of the data.
// After an error or a crash, call it again. Call it once for all shards, before RunNode. Suspends.
// Errors as StoppedMember::Open and RestoreBackup.
absl::StatusOr<bool> ForceNewCluster(Fiber& fiber, runtime::Environment& environment,
                                     const NodeOptions& options, const RecoveryReport& report,
                                     LoneMember lone = LoneMember::kKeep);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_FORCE_NEW_CLUSTER_H_
