// Finds changes that a keyspace's history no longer has. It replays the log archive from a backup
// before them, with a ChangeRecorder.
#ifndef LOCKSTEP_KV_UNDO_ARCHIVE_REPLAY_H_
#define LOCKSTEP_KV_UNDO_ARCHIVE_REPLAY_H_

#include <cstdint>

#include "framework/backups/transfer.h"
#include "framework/node/backup/backup_file.h"
#include "framework/node/node_options.h"
#include "kv/undo/change_recorder.h"
#include "kv/undo/keyspace_history.h"
#include "kv/undo/undo.h"

namespace lockstep::undo {

// As KeyspaceState::group, it stands for the keyspace of the partitions.
inline constexpr GroupId kAllPartitions{0};

// Restores the backup into stores that are then discarded, as RestoreBackup does. May suspend.
using RestoreScratchCopy =
    absl::FunctionRef<absl::Status(const replica::NodeOptions&, replica::BackupReader&)>;

// `live` is the keyspace that is to be undone. `options` must suit `restore`. An etcd keyspace's
// service is set here, and the partitions need that of the whole store. OUT_OF_RANGE: the archive
// does not reach from the request's beginning to the present. NOT_FOUND: the target has no archive
// of that cluster. INVALID_ARGUMENT: too many keys have changed. Suspends.
absl::StatusOr<ArchivedChanges> ReplayArchive(Fiber& fiber, backups::Target& target,
                                              const backups::Key& key, const KeyspaceState& live,
                                              Request request, const replica::NodeOptions& options,
                                              RestoreScratchCopy restore);

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_ARCHIVE_REPLAY_H_
