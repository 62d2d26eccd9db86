// Serves online backups at the client port of a node's first group.
#ifndef LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SERVICE_H_
#define LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SERVICE_H_

#include "framework/node/group_client.h"
#include "framework/node/node_options.h"
#include "lockstep/module.h"

namespace lockstep::replica {

// A gRPC method that takes an empty message and streams the bytes of a backup.
inline constexpr char kBackupMethod[] = "/lockstep.Group/Backup";
// The same by GET, for a service that speaks only HTTP/1.1 (BackupOptions::authorize_http).
inline constexpr char kBackupPath[] = "/v1/backup";

// Serves the method or the path. If the later modules guard only other methods of
// "/lockstep.Group/", backups are refused. Borrows `options` and `directory`.
void StartBackupModule(const ModuleHost& host, const NodeOptions& options,
                       ShardDirectory& directory);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_BACKUP_BACKUP_SERVICE_H_
