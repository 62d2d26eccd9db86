// Splits the projection of a find into the part that selects fields and the part that computes
// them.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_COMPUTED_PROJECTION_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_COMPUTED_PROJECTION_H_

#include "docs-memory/aggregate/transform.h"
#include "docs-memory/query/shape.h"

namespace lockstep::docs {

struct SplitProjection final {
  Projection selected;
  DocumentTransform computed;  // applies to the result of `selected`; may be null
};

// E_PROJECTION, E_QUERY, E_REGEX.
absl::StatusOr<SplitProjection> ParseFindProjection(const Document& projection);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_COMPUTED_PROJECTION_H_
