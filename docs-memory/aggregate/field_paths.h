// Paths that stages write to.
#ifndef LOCKSTEP_DOCS_MEMORY_AGGREGATE_FIELD_PATHS_H_
#define LOCKSTEP_DOCS_MEMORY_AGGREGATE_FIELD_PATHS_H_

#include <optional>
#include <string_view>

#include "docs-memory/query/path.h"

namespace lockstep::docs {

// E_QUERY unless `text` is a string with a path none of whose parts starts with `$`.
absl::StatusOr<Path> ParseFieldPath(std::string_view stage, ValueRef text);
// E_QUERY unless the names of `document` are distinct and are such paths of one part.
absl::Status CheckOutputNames(std::string_view stage, ValueRef document);

// Returns a copy with the field set, or removed if `value` is nullopt. Whatever lies on the way and
// is no document is replaced by one.
Document WithFieldAt(const Document& document, const Path& path, std::optional<ValueRef> value);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_AGGREGATE_FIELD_PATHS_H_
