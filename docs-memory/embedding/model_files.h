// Finds and reads the files of a static embedding model.
#ifndef LOCKSTEP_DOCS_MEMORY_EMBEDDING_MODEL_FILES_H_
#define LOCKSTEP_DOCS_MEMORY_EMBEDDING_MODEL_FILES_H_

#include <string>

#include "docs-memory/embedding/static_model.h"

namespace lockstep::docs {

// Reads each directory once. The model serves all stores until the process ends, so its name and
// its vectors agree even if the files change. Blocks; any thread may call it.
absl::StatusOr<const StaticModel*> LoadStaticModel(const std::string& directory);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_EMBEDDING_MODEL_FILES_H_
