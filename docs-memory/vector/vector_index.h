// VectorIndex: the graphs of one vector index, which follow the store's oplog.
#ifndef LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_INDEX_H_
#define LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_INDEX_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <shared_mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "docs-memory/store/vector_search.h"
#include "docs-memory/vector/document_graph.h"

namespace lockstep::docs {

// One thread calls Restore (optional), Build, and then CatchUp again and again. After Build any
// thread may call Search. Calls with a Fiber& may suspend, but never while they hold the lock, and
// return CANCELLED if `stop` asks for it.
class VectorIndex final : public VectorSearcher {
 public:
  // Vectors of further lengths are searched exactly.
  static constexpr size_t kLengthsMax = 16;

  VectorIndex(uint32_t collection, const IndexDefinition& definition)
      : collection_(collection),
        path_(definition.fields[0].path),
        metric_(*definition.vector_metric) {}

  // Takes over the links that Save returned, and fills in the vectors from the rows. `saved` may be
  // of any age; if it is damaged or mostly outdated, it is ignored.
  absl::Status Restore(Fiber& fiber, const ReadState& state, std::string_view saved,
                       const std::stop_token& stop);
  // Adds the documents that Restore did not find in the graphs. Needs the same state. `progress`
  // is called for each.
  absl::Status Build(Fiber& fiber, const ReadState& state, const std::stop_token& stop,
                     const std::function<void()>& progress);
  // Applies the changes up to `state`. E_HISTORY_TRUNCATED: the oplog no longer has them; restore
  // a new index from this one.
  absl::Status CatchUp(Fiber& fiber, const ReadState& state, const std::stop_token& stop);

  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber& fiber,
                                                         const VectorQuery& query) override;

  // These are for the thread that changes the index.
  std::string Save() const;
  size_t nodes() const;
  // Whether so many nodes are dead that a new index would be better.
  bool is_worn() const;

 private:
  // A document that the graphs have as it was at this sequence.
  struct Applied final {
    Sequence as_of = 0;
    std::string id;
  };

  std::vector<VectorComponents> VectorsOf(std::string_view document) const;
  bool LoadGraphs(std::string_view saved);
  void Put(const std::string& id, const std::vector<VectorComponents>& vectors);
  absl::StatusOr<std::vector<VectorComponents>> ReadVectors(Fiber& fiber, const ReadState& state,
                                                            const std::string& id) const;
  std::optional<VectorCandidates> SearchGraph(const VectorQuery& query, Sequence& followed) const;

  const uint32_t collection_;
  const Path path_;
  const Metric metric_;
  std::optional<std::vector<std::string>>
      missing_;  // ids that Restore left for Build; nullopt: all

  mutable std::shared_mutex mutex_;         // guards what follows against Search
  std::map<size_t, DocumentGraph> graphs_;  // by the length of their vectors
  Sequence followed_ = 0;                   // the oplog is applied up to here
  std::deque<Applied> recent_;              // for readers whose state is older than the graphs
  Sequence oldest_served_ = 0;              // `recent_` suffices for states from here on
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_VECTOR_VECTOR_INDEX_H_
