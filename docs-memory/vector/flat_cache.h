// FlatCache: keeps the vectors of recent exact searches in memory.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_FLAT_CACHE_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_FLAT_CACHE_H_

#include <cstddef>
#include <list>
#include <memory>
#include <mutex>
#include <optional>

#include "docs-memory/store/vector_search.h"

namespace lockstep::docs {

// The first search of a field loads its vectors, and each later one first applies the oplog's new
// changes, so writes pay nothing. It starts no thread and holds no lock while it reads rows. Any
// thread may use it, with states of one store.
class FlatCache final {
 public:
  explicit FlatCache(size_t bytes_max = size_t{256} << 20) : bytes_max_(bytes_max) {}

  // As VectorSearcher::SearchExactly. Also returns nullopt if the vectors do not fit.
  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber& fiber, const VectorQuery& query);

 private:
  class Entry;

  // Sets `is_new` if the caller must load the entry.
  std::shared_ptr<Entry> EntryFor(const VectorQuery& query, bool& is_new);
  void Evict();

  const size_t bytes_max_;
  std::mutex mutex_;                           // guards the list
  std::list<std::shared_ptr<Entry>> entries_;  // the last one used comes first
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_FLAT_CACHE_H_
