// Finds and reads the files of a static embedding model.
#ifndef LOCKSTEP_DOCS_MEMORY_EMBEDDING_MODEL_FILES_H_
#define LOCKSTEP_DOCS_MEMORY_EMBEDDING_MODEL_FILES_H_

#include <map>
#include <mutex>
#include <string>

#include "docs-memory/embedding/static_model.h"
#include "framework/runtime/whole_files.h"

namespace lockstep::docs {

// Reads each directory once, so a model's name and vectors agree even if the files change.
class ModelCache final {
 public:
  // Blocks; any thread may call it.
  absl::StatusOr<const StaticModel*> Load(runtime::WholeFiles& files, const std::string& directory);

 private:
  std::mutex mutex_;
  std::map<std::string, StaticModel> by_directory_;
};

// Uses a cache that serves all stores until the process ends.
absl::StatusOr<const StaticModel*> LoadStaticModel(const std::string& directory);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_EMBEDDING_MODEL_FILES_H_
