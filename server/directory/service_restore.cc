#include "server/directory/service_restore.h"

#include "framework/base/status_macros.h"
#include "server/backups/locations.h"
#include "server/directory/restore_target.h"

namespace lockstep::server {

absl::Status RestoreServiceBlocking(const std::string& path, const std::string& key_file,
                                    const ServePlan& plan, const NodeService& service,
                                    const replica::RecoveryReport& report) {
  ASSIGN_OR_RETURN(const backups::Key key, ReadBackupKeyBlocking("--encrypt-key-file", key_file));
  replica::NodeConfig config = plan.config;
  config.node = NodeOptionsOf(plan, service);
  return RestoreIntoBlocking({plan.data_dir, plan.wal_dir, {}}, config,
                             [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
                               return WithBackup(fiber, BackupDevices::Of(environment), path, key,
                                                 {}, [&](replica::BackupReader& backup) {
                                                   return replica::RestoreBackup(fiber, environment,
                                                                                 config.node,
                                                                                 backup, report)
                                                       .status();
                                                 });
                             });
}

}  // namespace lockstep::server
