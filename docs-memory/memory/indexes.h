// The indexes that memories need. Each store builds them on first use.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_INDEXES_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_INDEXES_H_

#include <string>

#include "absl/status/status.h"
#include "docs-memory/store/store.h"

namespace lockstep::docs::memory {

bool HasIndexes(const ReadState& state, const std::string& collection);

// Creates the missing indexes, and suspends until they are built. E_INDEX: the collection has a
// text index without the field `text`, or an index has failed.
absl::Status EnsureIndexes(Fiber& fiber, Store& store, const std::string& collection);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_INDEXES_H_
