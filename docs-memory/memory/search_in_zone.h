// Search with the days of the user. Programs reach it by the field `timeZone` of `searchMemories`.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_SEARCH_IN_ZONE_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_SEARCH_IN_ZONE_H_

#include <optional>

#include "docs-memory/memory/browse.h"
#include "docs-memory/query/time_zone.h"

namespace lockstep::docs::memory {

// SearchMemories, whose filter reads dates that have no zone in this one.
absl::StatusOr<Document> SearchInZone(Fiber& fiber, const MemoryView& view,
                                      const SearchRequest& request,
                                      const std::optional<TimeZone>& zone);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_SEARCH_IN_ZONE_H_
