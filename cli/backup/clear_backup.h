// The warning for a backup that holds in clear what a member keeps encrypted.
#ifndef LOCKSTEP_CLI_BACKUP_CLEAR_BACKUP_H_
#define LOCKSTEP_CLI_BACKUP_CLEAR_BACKUP_H_

#include <cstddef>
#include <optional>
#include <string>

#include "cli/client_command.h"

namespace lockstep::cli {

// `command` is the one that has written the backup.
void WarnOfClearBackup(const std::string& command);
// Warns if the member at that endpoint, or else at any, says that it is encrypted. Suspends.
void WarnIfMemberIsEncrypted(Fiber& fiber, const std::string& command, Client& client,
                             std::optional<size_t> endpoint = std::nullopt);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_BACKUP_CLEAR_BACKUP_H_
