// What a synced store does with documents that end by one of its indexes.
#include <algorithm>
#include <utility>

#include "docs-memory/sync/syncer.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {

// Now that everything is known here, what has ended by an index is deleted for all.
absl::StatusOr<bool> Syncer::EndDocuments(Fiber& fiber, int64_t server_ms) {
  const CatalogRef catalog = store_.state()->catalog;
  const auto ends = [&](const auto& collection) {
    const auto& indexes = collection.second->indexes;
    return options_.scope.Covers(collection.first) &&
           std::any_of(indexes.begin(), indexes.end(), [](const IndexDefinition& index) {
             return index.options.expire_after_seconds.has_value();
           });
  };
  if (std::none_of(catalog->collections.begin(), catalog->collections.end(), ends)) return false;
  Operation sweep;
  sweep.kind = Operation::Kind::kSweep;
  sweep.hub_ms = std::max<int64_t>(server_ms, 1);
  ASSIGN_OR_RETURN(const WriteResult ended, store_.Write(fiber, std::move(sweep)));
  ended_ += ended.deleted;
  must_push_ = must_push_ || ended.deleted > 0;
  return ended.deleted > 0;
}

}  // namespace lockstep::docs
