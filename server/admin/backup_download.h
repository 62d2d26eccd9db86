// Receives an online backup from a node.
#ifndef LOCKSTEP_SERVER_ADMIN_BACKUP_DOWNLOAD_H_
#define LOCKSTEP_SERVER_ADMIN_BACKUP_DOWNLOAD_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "framework/node/backup/backup_file.h"
#include "server/admin/client.h"

namespace lockstep::server {

// Asks one of the client's endpoints: by gRPC, or else by HTTP/1.1 if the client has a token. The
// result must not outlive the client. Sets `is_reached` once the node has answered. Suspends.
absl::StatusOr<replica::BackupInput> RequestBackup(Fiber& fiber, Client& client, size_t endpoint,
                                                   bool& is_reached);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_ADMIN_BACKUP_DOWNLOAD_H_
