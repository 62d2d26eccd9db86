// Serves online backups at the client port of a node's first group.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SERVICE_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SERVICE_H_

#include "framework/node/group_client.h"
#include "framework/node/node_options.h"

namespace lockstep::replica {

// A gRPC method that takes an empty message and streams the bytes of a backup.
inline constexpr char kBackupMethod[] = "/lockstep.Group/Backup";
// The same by GET, for a service that speaks only HTTP/1.1 (BackupOptions::authorize_http).
inline constexpr char kBackupPath[] = "/v1/backup";

// Adds the method or the path to `first`. The service's guards for "/lockstep.Group/" cover the
// method; if it guards only other methods there, backups are refused. `options` and `directory`
// must outlive the client port.
void AddBackupService(const NodeOptions& options, ShardDirectory& directory, GroupOptions& first);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SERVICE_H_
