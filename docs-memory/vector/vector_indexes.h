// VectorIndexes: the vector indexes of one open store.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_INDEXES_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_INDEXES_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "docs-memory/store/vector_search.h"
#include "docs-memory/vector/flat_cache.h"
#include "docs-memory/vector/graph_files.h"

namespace lockstep::docs {

class IndexKeeper;

// An index is loaded when it is first needed, so a process that only writes pays nothing for it.
// Any thread may use the object.
class VectorIndexes final : public VectorSearcher {
 public:
  struct Progress final {
    bool is_ready = false;
    uint64_t documents_added = 0;
  };

  // `newest` returns the store's newest state, on any thread, until Stop has returned.
  VectorIndexes(GraphFiles files, std::function<ReadStateRef()> newest);
  ~VectorIndexes() override;

  // Call when `newest` has begun to return this state. Does not wait for any index.
  void OnState(const ReadState& state);
  // Blocks until the graphs are saved and the threads have ended. Searches are exact from then on.
  // Call at most once.
  void Stop();

  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber& fiber,
                                                         const VectorQuery& query) override;
  absl::StatusOr<std::optional<VectorCandidates>> SearchExactly(Fiber& fiber,
                                                                const VectorQuery& query) override {
    return flat_.Search(fiber, query);
  }
  // Loads or builds the index, and blocks until it has the changes up to `sequence`, or for `wait`.
  // E_CLOSED, CANCELLED if it was dropped, or the failure that ended it.
  absl::StatusOr<Progress> WaitFor(uint32_t collection, const IndexDefinition& index,
                                   Sequence sequence, std::chrono::milliseconds wait);

 private:
  // Starts the keeper if there is none. Null after Stop.
  IndexKeeper* KeeperOf(uint32_t collection, const IndexDefinition& index);

  const GraphFiles files_;
  const std::function<ReadStateRef()> newest_;
  FlatCache flat_;
  std::mutex mutex_;  // guards what follows
  bool is_stopped_ = false;
  std::map<uint32_t, std::unique_ptr<IndexKeeper>> keepers_;  // by the id of the index
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_INDEXES_H_
