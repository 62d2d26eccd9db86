// Opens the paths and s3:// URLs that flags and commands name.
#ifndef LOCKSTEP_SERVER_BACKUPS_LOCATIONS_H_
#define LOCKSTEP_SERVER_BACKUPS_LOCATIONS_H_

#include <memory>
#include <string>

#include "framework/backups/transfer.h"
#include "framework/edge/tls/tls_network.h"
#include "framework/runtime/environment.h"
#include "server/backups/directory_target.h"
#include "server/config/host_inputs.h"

namespace lockstep::server {

// All outlive what is opened with them.
struct BackupDevices final {
  static BackupDevices Of(runtime::Environment& environment) {
    return {{environment.scheduler, environment.network, environment.clock, environment.trace},
            environment.offload};
  }

  edge::TlsDevices network;
  runtime::Offload& offload;
};

bool IsS3Url(const std::string& location);
// Checks the form of a location, and the settings that S3 needs. Sends nothing. Blocks.
absl::Status CheckLocationBlocking(const std::string& location, const HostInputs& host = {});
// `prefix` is empty or ends with '/'. Suspends.
absl::StatusOr<std::unique_ptr<backups::Target>> OpenTarget(Fiber& fiber,
                                                            const BackupDevices& devices,
                                                            const std::string& prefix,
                                                            const DiskReserve& reserve = {});

struct BackupLocation final {
  std::unique_ptr<backups::Target> target;
  std::string name;
};
// For the path or URL of one file, which need not exist. Suspends.
absl::StatusOr<BackupLocation> Locate(Fiber& fiber, const BackupDevices& devices,
                                      const std::string& location);

// Calls `use` with the backup at the location. Suspends.
absl::Status WithBackup(Fiber& fiber, const BackupDevices& devices, const std::string& location,
                        const backups::Key& key, const backups::Progress& progress,
                        const std::function<absl::Status(replica::BackupReader&)>& use);

// No key if `file` is empty. INVALID_ARGUMENT names the flag. Blocks.
absl::StatusOr<backups::Key> ReadBackupKeyBlocking(const std::string& flag, const std::string& file,
                                                   const HostInputs& host = {});

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_BACKUPS_LOCATIONS_H_
