// How a find with `near` uses a vector index. The index only proposes ids: the rows decide what
// exists, what matches and how near it is.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_VECTOR_SEARCH_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_VECTOR_SEARCH_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "docs-memory/store/reader.h"

namespace lockstep::docs {

struct VectorQuery final {
  const ReadState& state;
  const CollectionInfo& collection;
  const IndexDefinition& index;
  const VectorComponents& vector;
  size_t count = 0;    // of ids wanted
  size_t breadth = 0;  // of the search in the graph; at least `count`
};

// Keys of ids.
struct VectorCandidates final {
  std::vector<std::string> nearest;
  // Documents that the index may have in another version than the query's state, and those
  // that SearchExactly cannot rule out.
  std::vector<std::string> changed;
};

// An exact search names its field and metric as an index that no catalog has. A guest sends that
// name, and a host that does not know such names declines. Returns nullopt for any other name.
std::optional<IndexDefinition> FlatIndexNamed(std::string_view name);

// Implemented in docs-memory/vector. Any thread may call it.
class VectorSearcher {
 public:
  virtual ~VectorSearcher() = default;
  // Returns nullopt if the index is not ready, or an exact search is about as cheap. May suspend.
  virtual absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber& fiber,
                                                                 const VectorQuery& query) = 0;
  // For a query whose index is from FlatIndexNamed. Every document that is not a candidate is
  // farther away than all of `nearest`. Returns nullopt if reading the documents is about as cheap,
  // or the collection has more than `query.breadth` of them. May suspend.
  virtual absl::StatusOr<std::optional<VectorCandidates>> SearchExactly(
      Fiber& /*fiber*/, const VectorQuery& /*query*/) {
    return std::optional<VectorCandidates>();
  }
};

// A find with `near`.
struct NearFind final {
  const ReadState& state;
  const CollectionInfo& collection;
  const Filter& filter;
  const NearSearch& near;
  const FindOptions& options;
  int64_t now_ms = 0;
};

// Returns a plan over the candidates of a VectorSearcher, of which at least skip + limit match the
// filter. Returns `exact`, the plan for the filter, if no index applies or helps. May suspend.
absl::StatusOr<Plan> PlanNear(Fiber& fiber, const NearFind& find, Plan exact);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_VECTOR_SEARCH_H_
