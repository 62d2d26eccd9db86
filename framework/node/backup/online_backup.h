// A backup of all groups of a running node.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_ONLINE_BACKUP_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_ONLINE_BACKUP_H_

#include <optional>

#include "absl/status/status.h"
#include "framework/node/backup/backup_file.h"
#include "framework/node/group_client.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// Adds all rows of the view to a backup, as encoded chunks of the group. Suspends.
absl::Status ReadBackupRows(Fiber& fiber, GroupId group, const machine::StoreView& view,
                            const GivePiece& give, std::optional<size_t> chunk_bytes = {});

// Writes a backup with every write that was acknowledged before the call. The node keeps serving,
// and holds a few records per shard in memory. Call it on shard 0. Suspends.
// UNAVAILABLE: a group has no leader, or this node is fetching its state.
absl::Status WriteOnlineBackup(Fiber& fiber, runtime::Environment& environment,
                               ShardDirectory& directory, const NodeOptions& options,
                               const BackupOutput& output);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_ONLINE_BACKUP_H_
