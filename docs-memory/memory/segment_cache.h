// SegmentCache: the stored indexes that the readers of one open store have loaded, each with the
// changes since it was saved.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_CACHE_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_CACHE_H_

#include <map>
#include <memory>
#include <string>

#include "docs-memory/memory/index_reader.h"
#include "docs-memory/memory/saved_indexes.h"

namespace lockstep::docs::memory {

// Any fiber or thread may use it. A call loads pages from its own state, so it takes only the
// segments that the manifest of that state names.
class SegmentCache final {
 public:
  explicit SegmentCache(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Returns false if the scope needs an index in RAM. `read` may have been called all the same.
  absl::StatusOr<bool> Read(Fiber& fiber, const MemoryView& view, const CollectionInfo& collection,
                            Owners owners, absl::FunctionRef<void(const IndexReader&)> read);
  bool TakeCorruption();

 private:
  struct Loaded final {
    SavedIndexes::Root root;
    uint64_t rules = 0;
    CollectionIndex saved;
    CollectionIndex newest;
  };
  using LoadedRef = std::shared_ptr<const Loaded>;

  absl::StatusOr<bool> TryRead(Fiber& fiber, const MemoryView& view,
                               const CollectionInfo& collection, const std::string& scope,
                               absl::FunctionRef<void(const IndexReader&)> read);
  // Null if the state has no index of the collection.
  absl::StatusOr<LoadedRef> Load(Fiber& fiber, const ReadState& state,
                                 const CollectionInfo& collection);
  bool IsBetterInRam(uint32_t collection, const std::string& scope, uint64_t memories);
  void Keep(uint32_t collection, LoadedRef loaded);
  void Evict();

  const size_t bytes_max_;
  SegmentMutex mutex_;                                         // guards what follows
  std::map<uint32_t, LoadedRef> loaded_;                       // by collection
  std::map<std::pair<uint32_t, std::string>, uint64_t> uses_;  // by collection and scope
  uint64_t reads_ = 0;
  bool has_met_corruption_ = false;
};

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SEGMENT_CACHE_H_
