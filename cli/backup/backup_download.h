// Receives an online backup from a node.
#ifndef LOCKSTEP_CLI_BACKUP_BACKUP_DOWNLOAD_H_
#define LOCKSTEP_CLI_BACKUP_BACKUP_DOWNLOAD_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "cli/client.h"
#include "framework/node/backup/backup_file.h"

namespace lockstep::cli {

// Asks one of the client's endpoints: by gRPC, or by HTTP/1.1 if there is a bearer token. The
// result must not outlive the client. Sets `is_reached` once the node has answered. Suspends.
absl::StatusOr<replica::BackupInput> RequestBackup(Fiber& fiber, Client& client, size_t endpoint,
                                                   const std::string& token, bool& is_reached);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_BACKUP_BACKUP_DOWNLOAD_H_
