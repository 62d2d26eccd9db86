// --archive of `lockstep undo`.
#ifndef LOCKSTEP_CLI_UNDO_ARCHIVE_H_
#define LOCKSTEP_CLI_UNDO_ARCHIVE_H_

#include <string>

#include "kv/undo/archive_replay.h"

namespace lockstep::cli {

// undo::ReplayArchive for a path or S3 URL. The copy of the keyspace is in TMPDIR, encrypted with a
// key that is not stored. Blocks.
absl::StatusOr<undo::ArchivedChanges> ReplayArchiveBlocking(const std::string& location,
                                                            const backups::Key& key,
                                                            const undo::KeyspaceState& live,
                                                            const undo::Request& request);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_UNDO_ARCHIVE_H_
