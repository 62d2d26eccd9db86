// How vectors in memory follow the oplog.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_CHANGED_ID_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_CHANGED_ID_H_

#include <cstdint>
#include <optional>
#include <string>

#include "docs-memory/store/reader.h"

namespace lockstep::docs {

// The key of the id that this sequence changed; nullopt if it changed no document of the
// collection. Suspends.
absl::StatusOr<std::optional<std::string>> ChangedId(Fiber& fiber, const ReadState& state,
                                                     uint32_t collection, Sequence sequence);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_CHANGED_ID_H_
