// IndexKeeper: the thread that loads or builds one vector index, keeps it current, and saves it.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_INDEX_KEEPER_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_INDEX_KEEPER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>

#include "docs-memory/vector/graph_files.h"
#include "docs-memory/vector/vector_index.h"

namespace lockstep::docs {

class KeeperThread;

// Any thread may use it.
class IndexKeeper final {
 public:
  // Starts the thread. `newest` returns the store's newest state. It and `files` must stay valid
  // until Stop has returned.
  IndexKeeper(uint32_t collection, IndexDefinition definition,
              const std::function<ReadStateRef()>& newest, const GraphFiles& files);
  ~IndexKeeper();

  // Tells the thread that the store has a new state. Ends it if the index is gone from the catalog.
  void OnState(const ReadState& state);
  // Blocks until the thread has saved what it has, also of an unfinished build, and has ended.
  void Stop();

  // Null until the index is ready, and after the thread has ended.
  std::shared_ptr<VectorIndex> index() const;
  // Blocks until the index has the changes up to `sequence` (true), or for `wait` (false). Fails
  // with the reason if the thread has ended.
  absl::StatusOr<bool> WaitFor(Sequence sequence, std::chrono::milliseconds wait);
  uint64_t documents_added() const { return documents_added_; }

 private:
  void RunThread(Fiber& fiber);
  absl::Status Keep(Fiber& fiber);
  absl::Status Replace(Fiber& fiber, std::string saved);
  absl::Status Follow(Fiber& fiber);
  bool WaitForState();
  void SaveIfGrown(const VectorIndex& index, size_t nodes_min);

  const uint32_t collection_;
  const IndexDefinition definition_;
  const std::function<ReadStateRef()>& newest_;
  const GraphFiles& files_;
  std::stop_source stop_;
  std::atomic<uint64_t> documents_added_ = 0;
  size_t nodes_saved_ = 0;  // the thread's own

  mutable std::mutex mutex_;  // guards what follows
  std::shared_ptr<VectorIndex> index_;
  Sequence followed_ = 0;
  bool has_new_state_ = true;
  absl::Status end_;  // why the thread has ended

  const std::unique_ptr<KeeperThread> thread_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_INDEX_KEEPER_H_
