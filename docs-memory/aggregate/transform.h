// Stages that reshape one document, applied outside of a pipeline: in updates and projections.
#ifndef LOCKSTEP_DOCS_MEMORY_AGGREGATE_TRANSFORM_H_
#define LOCKSTEP_DOCS_MEMORY_AGGREGATE_TRANSFORM_H_

#include <cstdint>
#include <functional>

#include "docs-memory/query/expression.h"

namespace lockstep::docs {

// Fails as Expression::Evaluate does.
using DocumentTransform =
    std::function<absl::StatusOr<Document>(const Document&, ExpressionContext&)>;

// The work budget for one document.
inline constexpr uint64_t kTransformStepsMax = 10'000'000;

// `stages` is an array of $set, $addFields, $project, $unset, $replaceRoot and $replaceWith.
// E_QUERY, E_PROJECTION, E_REGEX.
absl::StatusOr<DocumentTransform> ParseTransform(ValueRef stages);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_AGGREGATE_TRANSFORM_H_
