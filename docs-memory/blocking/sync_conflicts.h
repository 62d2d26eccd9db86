// The open conflicts in the report of a sync.
#ifndef LOCKSTEP_DOCS_MEMORY_BLOCKING_SYNC_CONFLICTS_H_
#define LOCKSTEP_DOCS_MEMORY_BLOCKING_SYNC_CONFLICTS_H_

#include "docs-memory/blocking/blocking_store.h"

namespace lockstep::docs {

// Fills SyncReport::conflicts. Each process reads them itself, because the host of a shared store
// may be an older program.
absl::StatusOr<SyncReport> WithConflicts(const BlockingStore& store,
                                         absl::StatusOr<SyncReport> report);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BLOCKING_SYNC_CONFLICTS_H_
