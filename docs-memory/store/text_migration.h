// Rebuilds the text indexes that another analyzer has made.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_TEXT_MIGRATION_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_TEXT_MIGRATION_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "docs-memory/store/store_rows.h"

namespace lockstep::docs {

// Works in small transactions that record their progress, so a crash loses only what was not
// flushed. It writes no log entry and uses no sequence. It calls `check_room` before each
// rebuild, and stops at the first error. REQUIRES: nothing else writes meanwhile. Suspends.
absl::Status MigrateTextIndexes(Fiber& fiber, StoreRows& rows,
                                absl::FunctionRef<absl::Status()> check_room);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_TEXT_MIGRATION_H_
