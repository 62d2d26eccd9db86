// Rows whose manifest has lost its end open at an older state, and RocksDB deletes the newer
// tables. So an opening that would be refused because of that has to be refused before the rows are
// opened.
#ifndef LOCKSTEP_DOCS_MEMORY_BLOCKING_OLDER_ROWS_H_
#define LOCKSTEP_DOCS_MEMORY_BLOCKING_OLDER_ROWS_H_

#include <string>

#include "absl/status/status.h"
#include "docs-memory/blocking/blocking_store.h"
#include "framework/runtime/environment.h"

namespace lockstep::docs {

// OK if the rows at `path` have no unlisted tables, or the store opens without them. Changes
// nothing. Blocks and suspends.
absl::Status CheckRowsMayBeWritten(Fiber& fiber, runtime::Environment& environment,
                                   const std::string& path, const BlockingOptions& options,
                                   const runtime::Cipher* cipher);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BLOCKING_OLDER_ROWS_H_
