// Opens a target in S3 with the endpoint, proxy and credentials of this process's environment.
#ifndef LOCKSTEP_SERVER_BACKUPS_S3_ACCESS_H_
#define LOCKSTEP_SERVER_BACKUPS_S3_ACCESS_H_

#include <memory>
#include <string>

#include "server/backups/locations.h"

namespace lockstep::server {

// Sends nothing yet. Suspends.
absl::StatusOr<std::unique_ptr<backups::Target>> OpenS3Target(Fiber& fiber,
                                                              const BackupDevices& devices,
                                                              const std::string& bucket,
                                                              const std::string& prefix);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_S3_ACCESS_H_
