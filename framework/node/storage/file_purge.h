// The shard's side of lockstep/purge.h.
#ifndef LOCKSTEP_FRAMEWORK_NODE_STORAGE_FILE_PURGE_H_
#define LOCKSTEP_FRAMEWORK_NODE_STORAGE_FILE_PURGE_H_

#include <string>

#include "framework/node/backup/archive_source.h"
#include "framework/node/shard.h"

namespace lockstep::replica {

struct PurgedShard final {
  Shard& shard;
  Log& log;
  machine::OrderedStore& store;
  SnapshotStore& snapshots;
  const ShardOptions& options;
  ArchiveSource& archive;
};

// Answers PurgeFiles, one call at a time, until the fiber is unwound.
void ServeFilePurges(Fiber& fiber, const PurgedShard& parts);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_STORAGE_FILE_PURGE_H_
