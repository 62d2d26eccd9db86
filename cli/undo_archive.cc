#include "cli/undo_archive.h"

#include <optional>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/recovery/restore.h"
#include "kv/cluster/backup.h"
#include "server/backups/located_archive.h"
#include "server/directory/restore_target.h"
#include "server/directory/scratch_directory.h"

namespace lockstep::cli {

absl::StatusOr<undo::ArchivedChanges> ReplayArchiveBlocking(const std::string& location,
                                                            const backups::Key& key,
                                                            const undo::KeyspaceState& live,
                                                            const undo::Request& request) {
  ASSIGN_OR_RETURN(const auto scratch, server::ScratchDirectory::CreateBlocking());
  const server::RestoreTarget copy{
      .data_dir = scratch->path(), .wal_dir = "", .node = {}, .is_scratch = true};
  ASSIGN_OR_RETURN(replica::NodeConfig config, replica::ParseMembership(copy.node));
  if (live.group == undo::kAllPartitions) system::ConfigureRestore(config.node);
  std::optional<undo::ArchivedChanges> archived;
  const auto replay = [&](Fiber& fiber, runtime::Environment& environment) -> absl::Status {
    ASSIGN_OR_RETURN(
        const auto target,
        server::OpenArchiveTarget(fiber, server::BackupDevices::Of(environment), location));
    const auto restore = [&](const replica::NodeOptions& options, replica::BackupReader& backup) {
      return replica::RestoreBackup(fiber, environment, options, backup, [](const std::string&) {})
          .status();
    };
    ASSIGN_OR_RETURN(archived,
                     undo::ReplayArchive(fiber, *target, key, live, request, config.node, restore));
    return absl::OkStatus();
  };
  const absl::Status replayed = server::RestoreIntoBlocking(copy, config, replay);
  if (archived) return *std::move(archived);
  return server::ScratchDirectory::Explain(replayed);
}

}  // namespace lockstep::cli
