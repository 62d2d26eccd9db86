// `lockstep snapshot restore`: a data directory from a snapshot.
#ifndef LOCKSTEP_CLI_BACKUP_SNAPSHOT_RESTORE_H_
#define LOCKSTEP_CLI_BACKUP_SNAPSHOT_RESTORE_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "server/directory/restore_target.h"

namespace lockstep::cli {

struct RestoreSettings final {
  std::string file;
  std::string key_file;
  server::RestoreTarget target;
  bool skips_hash = false;
  int64_t bump = 0;
  bool skips_to_clock = false;  // kv/state/mvcc/revision_gap.h
  bool renumbers = false;       // kv/backup/renumbering.h
};

// Makes the directory (RestoreIntoBlocking). Says on standard output what it made.
// INVALID_ARGUMENT: the settings make no sense. Blocks.
absl::Status Restore(const RestoreSettings& settings);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_BACKUP_SNAPSHOT_RESTORE_H_
