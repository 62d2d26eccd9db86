#include "docs-memory/store/vector_search.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr int64_t kIndexedResultsMax = 1'000'000;
constexpr size_t kDefaultBreadth = 256;
// The index rounds vectors, so a few more than are wanted are compared exactly.
constexpr size_t kSpareCandidates = 8;
constexpr size_t kWidening = 4;

const IndexDefinition* VectorIndexFor(const NearFind& find) {
  const FindOptions& options = find.options;
  if (find.state.vectors == nullptr || options.exact || !options.hint.empty()) return nullptr;
  if (options.limit == 0 || std::max(options.limit, options.skip) > kIndexedResultsMax)
    return nullptr;
  for (const IndexDefinition& index : find.collection.indexes) {
    if (index.vector_metric == options.metric && index.fields[0].path == find.near.path())
      return &index;
  }
  return nullptr;
}

Plan PlanOverIds(const IndexDefinition& index, const std::vector<std::string>& ids) {
  Plan plan;
  plan.vector = &index;
  IndexScan& scan = plan.scans.emplace_back();
  scan.points = true;
  for (const std::string& id : std::set(ids.begin(), ids.end())) scan.ranges.push_back({id, {}});
  return plan;
}

// The ids among the nearest that match. A changed document does not count: it may be far away now.
absl::StatusOr<std::vector<std::string>> MatchingIds(Fiber& fiber, const NearFind& find,
                                                     const IndexDefinition& index,
                                                     const VectorCandidates& candidates) {
  const std::set<std::string> changed(candidates.changed.begin(), candidates.changed.end());
  Walk walk(*find.state.view, find.collection, find.filter, PlanOverIds(index, candidates.nearest),
            find.now_ms, candidates.nearest.size());
  std::vector<std::string> ids;
  for (;;) {
    ASSIGN_OR_RETURN(auto found, walk.Next(fiber));
    if (!found) return ids;
    if (!changed.contains(found->id)) ids.push_back(std::move(found->id));
  }
}

// Continues the walk; true if it ends before it has examined so many documents in all.
absl::StatusOr<bool> EndsWithin(Fiber& fiber, Walk& walk, size_t documents) {
  while (walk.stats().documents_examined < documents) {
    ASSIGN_OR_RETURN(const auto found, walk.Next(fiber));
    if (!found) return true;
  }
  return false;
}

}  // namespace

// Nobody knows how selective the filter is. So the search widens until enough candidates match,
// and gives the filter's own index as much work in each round, in case that one finishes first.
absl::StatusOr<Plan> PlanNear(Fiber& fiber, const NearFind& find, Plan exact) {
  const IndexDefinition* const index = VectorIndexFor(find);
  if (index == nullptr) return exact;
  const auto wanted = static_cast<size_t>(find.options.skip + find.options.limit);
  const size_t breadth =
      find.options.candidates > 0 ? static_cast<size_t>(find.options.candidates) : kDefaultBreadth;
  Walk filtered(*find.state.view, find.collection, find.filter, exact, find.now_ms);
  for (size_t count = wanted + kSpareCandidates;; count *= kWidening) {
    const VectorQuery query{find.state, find.collection,
                            *index,     find.near.components(),
                            count,      std::max(breadth, 2 * count)};
    if (!exact.whole_collection) {
      ASSIGN_OR_RETURN(const bool is_narrow, EndsWithin(fiber, filtered, query.breadth));
      if (is_narrow) return exact;
    }
    ASSIGN_OR_RETURN(const auto candidates, find.state.vectors->Search(fiber, query));
    if (!candidates) return exact;
    ASSIGN_OR_RETURN(std::vector<std::string> ids, MatchingIds(fiber, find, *index, *candidates));
    if (ids.size() < wanted) continue;
    ids.insert(ids.end(), candidates->changed.begin(), candidates->changed.end());
    return PlanOverIds(*index, ids);
  }
}

}  // namespace lockstep::docs
