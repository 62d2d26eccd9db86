#include "server/directory/service_restore.h"

#include <algorithm>

#include "disk/plain_file.h"
#include "framework/base/status_macros.h"
#include "server/directory/restore_target.h"

namespace lockstep::server {

absl::Status RestoreServiceBlocking(const std::string& path, const ServePlan& plan,
                                    const NodeService& service,
                                    const replica::RecoveryReport& report) {
  ASSIGN_OR_RETURN(const auto file, disk::InputFile::OpenBlocking(path));
  uint64_t offset = 0;
  const auto read = [&](Fiber&) -> absl::StatusOr<std::string> {
    std::string bytes(std::min(replica::kBackupRecordBytes, file->size() - offset), '\0');
    RETURN_IF_ERROR(file->ReadBlocking(offset, absl::MakeSpan(bytes)));
    offset += bytes.size();
    return bytes;
  };
  replica::NodeConfig config = plan.config;
  config.node = NodeOptionsOf(plan, service);
  return RestoreIntoBlocking(
      {plan.data_dir, plan.wal_dir, {}}, config,
      [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
        ASSIGN_OR_RETURN(auto backup, replica::BackupReader::Open(fiber, read));
        return replica::RestoreBackup(fiber, environment, config.node, backup, report).status();
      });
}

}  // namespace lockstep::server
