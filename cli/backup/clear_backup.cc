#include "cli/backup/clear_backup.h"

#include "cli/command.h"
#include "framework/node/admin_service.h"
#include "server/admin/admin.pb.h"

namespace lockstep::cli {

void WarnOfClearBackup(const std::string& command) {
  PrintError(command,
             "warning: the data directory is encrypted, but this backup is not; "
             "--backup-key-file encrypts it");
}

void WarnIfMemberIsEncrypted(Fiber& fiber, const std::string& command, Client& client,
                             std::optional<size_t> endpoint) {
  // A member that is down must not hold up the backup for long.
  const Duration timeout = endpoint ? client.command_timeout() : Seconds(2);
  for (size_t at = 0; at < client.size(); ++at) {
    if (endpoint && at != *endpoint) continue;
    const edge::GrpcResult answer =
        client.endpoint(at).Call(fiber, replica::kStatusMethod, "", fiber.now() + timeout);
    adminpb::StatusResponse status;
    if (answer.ok() && status.ParseFromString(answer.response) && status.encrypted())
      return WarnOfClearBackup(command);
  }
}

}  // namespace lockstep::cli
