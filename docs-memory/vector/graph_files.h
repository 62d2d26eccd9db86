// GraphFiles: the saved graphs of a store's vector indexes (docs/formats.md, "Vector graphs").
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_GRAPH_FILES_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_GRAPH_FILES_H_

#include <cstdint>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "framework/runtime/cipher.h"

namespace lockstep::docs {

class VectorPlatform;

// Below the directory of a store.
inline constexpr char kGraphDirectoryName[] = "vectors";

// The files are a cache: losing one costs the time to build its graph again. All calls block.
class GraphFiles final {
 public:
  // `cipher` seals the files and outlives the object; null if the store is not encrypted.
  GraphFiles(const std::string& store_directory, const runtime::Cipher* cipher);
  // For simulations. The platform outlives the object.
  GraphFiles(const std::string& store_directory, const runtime::Cipher* cipher,
             VectorPlatform& platform)
      : directory_(store_directory + "/" + kGraphDirectoryName),
        cipher_(cipher),
        platform_(platform) {}

  // Returns "" if the file is missing, damaged, or sealed with an unknown key.
  std::string Read(uint32_t index) const;
  // UNAVAILABLE; the old file stays then.
  absl::Status Write(uint32_t index, std::string graphs) const;
  // Removes the files of all other indexes, and unfinished ones. REQUIRES: no Write is running.
  void KeepOnly(const std::set<uint32_t>& indexes) const;

  VectorPlatform& platform() const { return platform_; }

 private:
  std::string PathOf(uint32_t index) const;

  const std::string directory_;
  const runtime::Cipher* const cipher_;
  VectorPlatform& platform_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_GRAPH_FILES_H_
