// BackupSequel: the entries that a standby applies after its backup, until it is promoted.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_BACKUP_SEQUEL_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_BACKUP_SEQUEL_H_

#include <cstdint>
#include <functional>

#include "absl/status/statusor.h"
#include "framework/node/backup/backup_file.h"
#include "framework/replica/mirror.h"

namespace lockstep::replica {

// The groups of the backup. These methods suspend. After an error, the rows are of no use.
class SequelSink : public Mirror {
 public:
  // Adds a group that is newer than the backup.
  virtual absl::Status AddGroup(Fiber& fiber, const BackupGroup& group) = 0;
  // REQUIRES: IsArchivedChunk(chunk), and its group is known.
  virtual absl::Status Apply(Fiber& fiber, BackupChunk chunk) = 0;
  // Rewrites the stores' files without what was deleted or overwritten.
  virtual absl::Status PurgeFiles(Fiber& fiber) = 0;
};

// All members of the new cluster need the same, whichever backup they began with.
struct SequelEnd final {
  uint64_t id = 0;        // in place of BackupManifest::id
  int64_t timestamp = 0;  // in place of BackupManifest::timestamp
  // The old cluster was fenced first, so its clients have seen nothing that the rows lack.
  bool is_lossless = false;
};

// Runs once the backup's rows are loaded. May suspend for as long as it likes.
using BackupSequel = std::function<absl::StatusOr<SequelEnd>(Fiber&, SequelSink&)>;

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_BACKUP_SEQUEL_H_
