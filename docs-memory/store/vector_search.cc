#include "docs-memory/store/vector_search.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr int64_t kIndexedResultsMax = 1'000'000;
constexpr size_t kDefaultBreadth = 256;
// The index rounds vectors, so a few more than are wanted are compared exactly.
constexpr size_t kSpareCandidates = 8;
constexpr size_t kWidening = 4;
// Fewer documents than this are simply read.
constexpr limits::Tunable<size_t> kFlatSelectionMin{"vector.flat_selection_min", 512, 1, 4};
constexpr size_t kFlatCountedMax = 4096;
// Comparing this many vectors in memory costs less than reading one document.
constexpr size_t kFlatRowsPerDocument = 16;

const IndexDefinition* VectorIndexFor(const NearFind& find) {
  const FindOptions& options = find.options;
  if (options.exact) return nullptr;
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

// Counts the index entries of the plan, up to kFlatCountedMax.
absl::StatusOr<size_t> CountSelected(Fiber& fiber, const machine::StoreView& view,
                                     const Plan& plan) {
  size_t count = 0;
  for (const IndexScan& scan : plan.scans) {
    if (scan.index == nullptr) continue;
    const std::string prefix = IndexPrefix(scan.index->id);
    const auto entry = view.NewIterator(machine::Column::kIndex);
    for (const KeyRange& range : scan.ranges) {
      const std::string end = range.end.empty() ? KeyAfterPrefix(prefix) : prefix + range.end;
      for (entry->Seek(fiber, prefix + range.begin); entry->Valid() && entry->key() < end;
           entry->Next(fiber)) {
        if (++count == kFlatCountedMax) return count;
      }
      RETURN_IF_ERROR(entry->status());
    }
  }
  return count;
}

// Narrows `exact` down to the documents that can be in the result.
absl::StatusOr<Plan> PlanFlat(Fiber& fiber, const NearFind& find, Plan exact) {
  size_t selected = INT32_MAX / kFlatRowsPerDocument;
  if (!exact.whole_collection) {
    ASSIGN_OR_RETURN(selected, CountSelected(fiber, *find.state.view, exact));
  }
  const auto index = FlatIndexNamed(std::string{'\0', static_cast<char>(find.options.metric)} +
                                    absl::StrJoin(find.near.path(), "."));
  if (!index || selected < kFlatSelectionMin()) return exact;
  const auto wanted = static_cast<size_t>(find.options.skip + find.options.limit);
  for (size_t count = find.filter.empty() ? wanted : wanted * kWidening; count < selected / 2;
       count *= kWidening) {
    const VectorQuery query{find.state, find.collection,
                            *index,     find.near.components(),
                            count,      selected * kFlatRowsPerDocument};
    ASSIGN_OR_RETURN(auto candidates, find.state.vectors->SearchExactly(fiber, query));
    if (!candidates) break;
    ASSIGN_OR_RETURN(const auto matching, MatchingIds(fiber, find, *index, *candidates));
    if (matching.size() < wanted) continue;
    candidates->changed.insert(candidates->changed.end(), matching.begin(), matching.end());
    exact.scans = PlanOverIds(*index, candidates->changed).scans;
    break;
  }
  return exact;
}

}  // namespace

std::optional<IndexDefinition> FlatIndexNamed(std::string_view name) {
  if (name.size() < 2 || name[0] != '\0') return std::nullopt;
  const auto metric = static_cast<Metric>(name[1]);
  auto path = ParsePath(name.substr(2));
  if (metric > Metric::kEuclidean || !path.ok()) return std::nullopt;
  IndexDefinition index;
  index.options.name = name;
  index.vector_metric = metric;
  index.fields.emplace_back().path = *std::move(path);
  return index;
}

// Nobody knows how selective the filter is. So the search widens until enough candidates match,
// and gives the filter's own index as much work in each round, in case that one finishes first.
absl::StatusOr<Plan> PlanNear(Fiber& fiber, const NearFind& find, Plan exact) {
  const FindOptions& options = find.options;
  if (find.state.vectors == nullptr || !options.hint.empty()) return exact;
  if (options.limit == 0 || std::max(options.limit, options.skip) > kIndexedResultsMax)
    return exact;
  const IndexDefinition* const index = VectorIndexFor(find);
  if (index == nullptr) return PlanFlat(fiber, find, std::move(exact));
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
