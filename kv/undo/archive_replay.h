// Finds compacted changes of an etcd keyspace. It replays the keyspace's log archive from a backup
// before them, and reads the history just before each compaction.
#ifndef LOCKSTEP_KV_UNDO_ARCHIVE_REPLAY_H_
#define LOCKSTEP_KV_UNDO_ARCHIVE_REPLAY_H_

#include <cstdint>

#include "framework/backups/transfer.h"
#include "framework/node/backup/backup_file.h"
#include "framework/node/node_options.h"
#include "kv/undo/collected_changes.h"
#include "kv/undo/keyspace_history.h"
#include "kv/undo/undo.h"

namespace lockstep::undo {

struct ArchivedChanges final {
  // With revisions for the times that the archive reaches, and no time span.
  Request request;
  CollectedChanges changes;  // up to the archive's end
  int64_t end_time_ms = 0;   // of that revision
};

// Restores the backup into stores that are then discarded, as RestoreBackup does. May suspend.
using RestoreScratchCopy =
    absl::FunctionRef<absl::Status(const replica::NodeOptions&, replica::BackupReader&)>;

// `live` is the keyspace that is to be undone. `options` must suit `restore`; their service is set
// here. OUT_OF_RANGE: the archive does not reach from the request's beginning to the present.
// NOT_FOUND: the target has no archive of that cluster. INVALID_ARGUMENT: too many keys have
// changed. Suspends.
absl::StatusOr<ArchivedChanges> ReplayArchive(Fiber& fiber, backups::Target& target,
                                              const backups::Key& key, const KeyspaceState& live,
                                              Request request, replica::NodeOptions options,
                                              RestoreScratchCopy restore);

}  // namespace lockstep::undo

#endif  // LOCKSTEP_KV_UNDO_ARCHIVE_REPLAY_H_
